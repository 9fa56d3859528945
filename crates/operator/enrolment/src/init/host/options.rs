//! Lists the options that Nix files assign, without evaluating them.
//!
//! The running system is the source for everything that it can report. This list supplies `system.stateVersion`, which
//! leaves no trace in a built system, and shows which other boot options the user has to carry over.

/// An assignment such as `boot.loader.timeout = 1;`, with the names of the enclosing sets in its path.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Assignment {
    pub(super) path: String,
    pub(super) value: Value,
}

/// The value of an assignment.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Value {
    /// A Boolean or a whole number.
    Scalar(String),
    /// A string without escapes or interpolation.
    Text(String),
    /// A list of such strings.
    List(Vec<String>),
    /// An expression that would have to be evaluated.
    Other,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Token<'a> {
    Word(&'a str),
    Text(&'a str),
    Symbol(char),
}

/// Returns the innermost assignments in a file.
pub(super) fn assignments(source: &str) -> Vec<Assignment> {
    let mut tokens = tokens(source);
    tokens.retain(|it| {
        !matches!(
            it,
            Token::Word("lib.mkDefault" | "lib.mkForce" | "mkDefault" | "mkForce")
        )
    });
    let mut found = Vec::new();
    // For each open assignment: its name, its nesting depth, the start of its value, and the assignments before it.
    let mut open: Vec<(String, usize, usize, usize)> = Vec::new();
    let (mut depth, mut clauses) = (0_usize, 0);
    for (index, token) in tokens.iter().enumerate() {
        match token {
            Token::Symbol('{') => depth += 1,
            Token::Symbol('}') => depth = depth.saturating_sub(1),
            Token::Word("with" | "assert") => clauses += 1,
            Token::Symbol(';') if clauses > 0 => clauses -= 1,
            Token::Word("inherit") => open.push(("*".to_owned(), depth, index, found.len())),
            Token::Symbol('=') => {
                open.push((name_before(&tokens[..index]), depth, index + 1, found.len()));
            }
            Token::Symbol(';') if open.last().is_some_and(|it| it.1 == depth) => {
                let path = Vec::from_iter(open.iter().map(|it| it.0.as_str())).join(".");
                if let Some((_, _, start, _)) = open.pop().filter(|it| it.3 == found.len()) {
                    let path = path.strip_prefix("config.").unwrap_or(&path).to_owned();
                    found.push(Assignment {
                        path,
                        value: value(&tokens[start..index]),
                    });
                }
            }
            _ => {}
        }
    }
    found
}

/// Joins the parts of an attribute path such as `a."b".c` at the end of `tokens`.
fn name_before(tokens: &[Token<'_>]) -> String {
    let mut name = String::new();
    for token in tokens.iter().rev() {
        match token {
            Token::Word(part) | Token::Text(part)
                if name.is_empty() || name.starts_with('.') || part.ends_with('.') =>
            {
                name.insert_str(0, part);
            }
            _ => break,
        }
    }
    name
}

fn value(tokens: &[Token<'_>]) -> Value {
    let text = |token: &Token<'_>| match token {
        Token::Text(text) if !text.contains(['$', '\\', '\n']) => Some((*text).to_owned()),
        _ => None,
    };
    match tokens {
        [Token::Word(word)] if ["true", "false"].contains(word) || word.parse::<u32>().is_ok() => {
            Value::Scalar((*word).to_owned())
        }
        [single] => text(single).map_or(Value::Other, Value::Text),
        [Token::Symbol('['), items @ .., Token::Symbol(']')] => items
            .iter()
            .map(text)
            .collect::<Option<_>>()
            .map_or(Value::Other, Value::List),
        _ => Value::Other,
    }
}

fn tokens(source: &str) -> Vec<Token<'_>> {
    let is_word = |it: char| it.is_alphanumeric() || "_-.'".contains(it);
    let (mut rest, mut tokens) = (source.trim_start(), Vec::new());
    while let Some(first) = rest.chars().next() {
        let until = |end: &str| rest.find(end).map_or(rest.len(), |at| at + end.len());
        let length = if first == '#' {
            until("\n")
        } else if rest.starts_with("/*") {
            until("*/")
        } else if let Some(quote) = ["\"", "''"].into_iter().find(|it| rest.starts_with(it)) {
            let body = &rest[quote.len()..];
            let end = string_length(body, quote);
            tokens.push(Token::Text(&body[..end]));
            (end + 2 * quote.len()).min(rest.len())
        } else if ["==", "!=", "<=", ">="]
            .iter()
            .any(|it| rest.starts_with(it))
        {
            tokens.push(Token::Symbol('?'));
            2
        } else if is_word(first) {
            let end = rest.find(|it| !is_word(it)).unwrap_or(rest.len());
            tokens.push(Token::Word(&rest[..end]));
            end
        } else {
            tokens.push(Token::Symbol(first));
            first.len_utf8()
        };
        rest = rest[length..].trim_start();
    }
    tokens
}

/// Returns the number of bytes before the `quote` that ends a string. Quotes inside `${…}` do not end it.
fn string_length(body: &str, quote: &str) -> usize {
    let (bytes, mut index, mut depth) = (body.as_bytes(), 0, 0);
    while index < bytes.len() {
        index += match &bytes[index..] {
            [b'\\', ..] if quote == "\"" => 2,
            [b'\'', b'\'', b'\'' | b'$' | b'\\', ..] if quote == "''" => 3,
            [b'$', b'$', ..] => 2,
            [b'$', b'{', ..] => {
                depth += 1;
                2
            }
            [brace @ (b'{' | b'}'), ..] if depth > 0 => {
                depth += if *brace == b'{' { 1 } else { -1 };
                1
            }
            rest if depth == 0 && rest.starts_with(quote.as_bytes()) => return index,
            _ => 1,
        };
    }
    body.len()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn assignments_are_found_in_any_layout_but_not_in_comments_or_strings() {
        let source = r#"{ config, lib, pkgs, ... }: let disk = "/dev/sda"; in {
          # boot.commented = true;
          /* boot.block = true; */
          motd = ''boot.text = 1; ''${a} ${f "}" {}} '''; ü'';
          config.boot = lib.mkIf (a == b) {
            initrd.luks.devices."a-b".keyFile = "/key\"; x = 1;";
            loader = { timeout =
              lib.mkForce 3; grub = { inherit device; }; };
            extraModulePackages = with pkgs; [ driver ];
            kernelModules = [ "kvm-amd" "zfs" ];
          };
          system = { stateVersion = "24.11"; };
        }"#;
        let found = assignments(source);
        let found = Vec::from_iter(found.iter().map(|it| format!("{} {:?}", it.path, it.value)));
        assert_eq!(
            found,
            [
                r#"disk Text("/dev/sda")"#,
                "motd Other",
                "boot.initrd.luks.devices.a-b.keyFile Other",
                r#"boot.loader.timeout Scalar("3")"#,
                "boot.loader.grub.* Other",
                "boot.extraModulePackages Other",
                r#"boot.kernelModules List(["kvm-amd", "zfs"])"#,
                r#"system.stateVersion Text("24.11")"#,
            ]
        );
        for (end, _) in source.char_indices() {
            assignments(&source[..end]);
            assignments(&source[end..]);
        }
    }
}
