//! The person's side of a bootstrap: a line for each step, its details, and the questions.

use std::io::{self, IsTerminal};

use anyhow::{bail, ensure};
use clap::ValueEnum;
use nico_terminal::text::printable;
use nico_terminal::tree::{Line, Span, Tone};
use serde::Serialize;

use super::step::Step;
use crate::confirm;
use crate::output::Screen;
use crate::showing::Showing;

/// The indentation of details, which is the width of a step's number.
const INDENT: &str = "      ";

/// The answer about files that a person has made or changed.
#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(super) enum Edited {
    Keep,
    Overwrite,
}

/// The answers that were given as options.
pub(super) struct Answers {
    pub(super) yes: bool,
    pub(super) edited: Option<Edited>,
}

#[derive(Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) enum State {
    /// This run has changed something.
    Done,
    /// It was as it is to be.
    AlreadyDone,
    /// It does not apply.
    Skipped,
    /// The run has ended in it.
    Stopped,
}

#[derive(Serialize)]
struct Entry {
    step: Step,
    state: State,
    summary: String,
}

/// The run so far, which is also its report for programs.
#[derive(Serialize)]
pub(super) struct Progress<'a> {
    steps: Vec<Entry>,
    #[serde(skip)]
    showing: &'a Showing,
    #[serde(skip)]
    answers: Answers,
    /// The steps of this kind of cluster, and the last one that is wanted.
    #[serde(skip)]
    course: (&'static [Step], Step),
    /// The step in hand, and its latest detail.
    #[serde(skip)]
    current: (Step, Option<String>),
    /// What later steps will do, for the first question; none once that was answered.
    #[serde(skip)]
    ahead: Option<Vec<String>>,
}

impl State {
    pub(super) fn of(has_changed: bool) -> Self {
        match has_changed {
            true => Self::Done,
            false => Self::AlreadyDone,
        }
    }
}

impl<'a> Progress<'a> {
    pub(super) fn new(
        showing: &'a Showing,
        answers: Answers,
        steps: &'static [Step],
        until: Step,
    ) -> Self {
        Self {
            steps: Vec::new(),
            showing,
            answers,
            course: (steps, until),
            current: (steps[0], None),
            ahead: Some(Vec::new()),
        }
    }

    /// Whether the run goes as far as that step.
    pub(super) fn reaches(&self, step: Step) -> bool {
        step <= self.course.1
    }

    /// Begins a step, unless the run ends before it.
    pub(super) fn begins(&mut self, step: Step) -> bool {
        self.current = (step, None);
        self.reaches(step)
    }

    /// Shows details of the step in hand, under its name.
    pub(super) fn tell(&mut self, text: &str) {
        if self.current.1.replace(text.to_owned()).is_none() {
            self.print(vec![Span::new(Tone::Strong, self.title().trim_end())]);
        }
        for line in text.lines() {
            self.print(vec![Span::new(Tone::Plain, format!("{INDENT}{line}"))]);
        }
    }

    /// Shows a reason for waiting, unless that is the latest detail.
    pub(super) fn waits(&mut self, reason: &str) {
        if reason != self.latest() {
            self.tell(reason);
        }
    }

    /// Shows lines that are made for a width as details.
    pub(super) fn show(&mut self, lines: impl FnOnce(usize) -> Vec<Line>) {
        self.tell("");
        for line in lines(Screen::new().width().saturating_sub(INDENT.len())) {
            let indent = (!line.0.is_empty()).then(|| Span::from(INDENT));
            self.print(indent.into_iter().chain(line.0).collect());
        }
    }

    /// The latest detail, which is the reason for waiting when the time is over.
    pub(super) fn latest(&self) -> &str {
        self.current.1.as_deref().unwrap_or("no response")
    }

    /// Ends the step in hand, with what is true now.
    pub(super) fn end(&mut self, state: State, summary: impl Into<String>) {
        let summary = summary.into();
        let lead = match self.current.1 {
            Some(_) => INDENT.to_owned(),
            None => self.title(),
        };
        let result = match state {
            State::Done | State::AlreadyDone => Span::new(Tone::Good, &summary),
            State::Skipped => Span::new(Tone::Faint, format!("skipped: {summary}")),
            // The reason goes to standard error.
            State::Stopped => Span::new(Tone::Bad, "stopped"),
        };
        self.print(vec![Span::new(Tone::Strong, lead), result]);
        let step = self.current.0;
        self.steps.push(Entry {
            step,
            state,
            summary,
        });
    }

    /// Notes what later steps will do, so that one question at the beginning is enough.
    pub(super) fn foresee(&mut self, changes: Vec<String>) {
        self.ahead = Some(changes);
    }

    /// Whether a question has covered what was foreseen.
    pub(super) fn is_agreed(&self) -> bool {
        self.ahead.is_none()
    }

    /// Asks whether what was shown is meant, and with it what was foreseen.
    pub(super) fn confirm(&mut self) -> anyhow::Result<()> {
        for change in self.ahead.take().unwrap_or_default() {
            self.tell(&change);
        }
        let is_meant = self.answers.yes || confirm::is_meant(&format!("{INDENT}Continue?"))?;
        ensure!(is_meant, "canceled; the cluster was not changed");
        Ok(())
    }

    /// Asks whether files of a person may be replaced. `--yes` does not answer that.
    pub(super) fn may_overwrite(&self, files: &str) -> anyhow::Result<bool> {
        match self.answers.edited {
            Some(answer) => Ok(answer == Edited::Overwrite),
            None if io::stdin().is_terminal() => {
                confirm::is_meant(&format!("{INDENT}Overwrite {}?", printable(files)))
            }
            None => bail!(
                "cannot ask about {files} without a terminal; use --edited keep or --edited overwrite"
            ),
        }
    }

    fn title(&self) -> String {
        let (steps, step) = (self.course.0, self.current.0);
        let number = steps.iter().filter(|other| **other <= step).count();
        format!("{:<6}{step:<14}", format!("{number}/{}", steps.len()))
    }

    /// Beside a report for programs, progress goes to standard error.
    fn print(&self, mut spans: Vec<Span>) {
        for span in &mut spans {
            span.text = printable(&self.showing.rewrite(&span.text));
        }
        match self.showing.output.format.is_text() {
            // A bootstrap does not end because its terminal has.
            true => drop(Screen::new().print(&[Line(spans)])),
            false => Screen::remark(&Line(spans).plain()),
        }
    }
}
