//! A user name and a password, handed to `git` through [`Memory`].
//!
//! `git` asks a [credential helper](https://git-scm.com/docs/gitcredentials), which here is a line
//! of shell that copies what it finds there.

use std::io;

use crate::memory::Memory;

/// A user name and a password in memory. Gone when it is dropped.
pub(crate) struct Login(Memory);

impl Login {
    /// Writes both down, in the form that `git` reads.
    ///
    /// # Errors
    /// What the operating system says; also when one of them has a line break, which the form
    /// does not allow.
    pub(crate) fn new(username: &str, password: &str) -> io::Result<Self> {
        if [username, password]
            .iter()
            .any(|text| text.contains(['\n', '\0']))
        {
            return Err(io::Error::new(
                io::ErrorKind::InvalidInput,
                "the username or password contains a line break",
            ));
        }
        let answer = format!("username={username}\npassword={password}\n");
        Memory::new(&answer).map(Self)
    }

    /// The helper, as a setting of `git` names it. It uses nothing but the shell itself.
    pub(crate) fn helper(&self) -> String {
        let memory = self.0.path();
        format!(
            "!answer() {{ case $1 in get) while IFS= read -r line; do printf '%s\\n' \"$line\"; \
             done <{memory} ;; esac; }}; answer"
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::process::Command;

    fn answer(login: &Login, question: &str) -> String {
        let script = format!("{} {question}", &login.helper()[1..]);
        let output = Command::new("sh").args(["-c", &script]).output().unwrap();
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stdout).unwrap()
    }

    #[test]
    fn the_helper_answers_each_question_whole_and_keeps_nothing() {
        let login = Login::new("me", r"a \n 'b' $c").unwrap();
        let expected = "username=me\npassword=a \\n 'b' $c\n";
        assert_eq!(answer(&login, "get"), expected);
        assert_eq!(answer(&login, "get"), expected);
        assert_eq!(answer(&login, "store"), "");
        assert!(!login.helper().contains("'b'"));
    }

    #[test]
    fn a_line_break_cannot_smuggle_another_answer_in() {
        assert!(Login::new("me\nhost=evil.example", "x").is_err());
    }
}
