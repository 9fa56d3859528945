//! Code blocks and code spans of the documentation.
//!
//! A comment `<!-- run: NAME -->` before a block marks it for the test of that name.

use std::fs;
use std::path::Path;

use pulldown_cmark::{CodeBlockKind, Event, Options, Parser, Tag, TagEnd};

/// The root of the repository.
pub const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../..");

/// A piece of code in a page.
#[derive(Clone, Debug, Default)]
pub struct Code {
    /// Path of the page in the repository.
    pub page: String,
    /// The language of a block, which may be empty; none for a span in a sentence.
    pub language: Option<String>,
    /// The test that runs it.
    pub mark: Option<String>,
    /// The code.
    pub text: String,
}

/// All code of the README, of CONTRIBUTING and of `docs/`.
pub fn all() -> Vec<Code> {
    ["README.md", "CONTRIBUTING.md", "docs"]
        .into_iter()
        .flat_map(below)
        .collect()
}

/// The blocks that are marked for a test, in the order of their pages.
///
/// # Panics
/// When there is none.
pub fn marked(name: &str) -> Vec<Code> {
    let mut blocks = all();
    blocks.retain(|code| code.mark.as_deref() == Some(name));
    assert!(!blocks.is_empty(), "no block is marked with {name}");
    blocks
}

fn below(path: &str) -> Vec<Code> {
    let place = Path::new(ROOT).join(path);
    if path.ends_with(".md") {
        return parse(path, &fs::read_to_string(place).expect("a page is UTF-8"));
    }
    let entries = fs::read_dir(place).into_iter().flatten().flatten();
    let mut paths =
        Vec::from_iter(entries.map(|it| format!("{path}/{}", it.file_name().display())));
    paths.sort();
    paths.iter().flat_map(|path| below(path)).collect()
}

/// The code in a text in Markdown.
pub fn parse(page: &str, markdown: &str) -> Vec<Code> {
    let empty = || Code {
        page: page.to_owned(),
        ..Code::default()
    };
    let (mut found, mut block) = (Vec::new(), empty());
    for event in Parser::new_ext(markdown, Options::ENABLE_TABLES) {
        match event {
            Event::Html(html) => {
                let mark = html.trim().strip_prefix("<!-- run: ");
                block.mark = mark.map(|mark| mark.trim_end_matches(" -->").to_owned());
            }
            Event::Start(Tag::CodeBlock(CodeBlockKind::Indented)) => {
                block.language = Some(String::new());
            }
            Event::Start(Tag::CodeBlock(CodeBlockKind::Fenced(name))) => {
                block.language = Some(name.into_string());
            }
            Event::Text(text) if block.language.is_some() => block.text.push_str(&text),
            Event::End(TagEnd::CodeBlock) => found.push(std::mem::replace(&mut block, empty())),
            Event::Code(text) => found.push(Code {
                text: text.into_string(),
                ..empty()
            }),
            _ => {}
        }
    }
    found
}

impl Code {
    /// The lines that a person types. Where there is a prompt, the others are output.
    pub fn typed(&self) -> Vec<String> {
        let prompt = if self.text.starts_with("$ ") {
            "$ "
        } else {
            ""
        };
        let text = self.text.replace("\\\n", "");
        text.lines()
            .filter_map(|line| Some(line.strip_prefix(prompt)?.to_owned()))
            .collect()
    }

    /// The words of each call of a program, without variables before it and redirections behind it.
    pub fn calls(&self, program: &str) -> Vec<Vec<String>> {
        let mut calls = Vec::new();
        for line in self.typed() {
            let words = Vec::from_iter(shlex::Shlex::new(&line));
            for command in words.split(|word| ["|", "&&", "||", "&", "…"].contains(&word.as_str()))
            {
                let words = command
                    .iter()
                    .skip_while(|word| word.contains('=') || *word == "sudo");
                calls.push(Vec::from_iter(
                    words
                        .take_while(|word| !word.starts_with(['>', '<']))
                        .cloned(),
                ));
            }
        }
        calls.retain(|words| words.first().is_some_and(|first| first == program));
        calls
    }
}
