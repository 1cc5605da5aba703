//! The lines of `loadtest/features/steps.txt`, whose header describes the format.

use anyhow::Context as _;

/// How the input and the output of an operation grow with the scale.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Growth {
    Linear,
    Constant,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Kind {
    /// Not measured.
    Setup,
    /// Not measured, and run this many times for each unit of the scale.
    Fill(usize),
    /// Stores the values at a JSON pointer of the response in a variable.
    Capture { variable: String, pointer: String },
    /// Not measured, and repeated until the response has a value other than null at a JSON pointer.
    Wait { pointer: String },
    /// Repeated, to measure small costs.
    Read(Growth),
    /// Measured once, together with the work that it causes in the background.
    Write(Growth),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Step {
    pub(super) kind: Kind,
    /// A request or a command, with placeholders.
    pub(super) action: String,
}

impl Step {
    pub(super) fn parse_all(text: &str) -> anyhow::Result<Vec<Self>> {
        let mut steps = Vec::new();
        for line in significant_lines(text) {
            for alternative in expand_alternatives(line) {
                steps.push(Self::parse(&alternative).with_context(|| format!("invalid step: {line}"))?);
            }
        }
        Ok(steps)
    }

    fn parse(line: &str) -> anyhow::Result<Self> {
        let mut words = line.split_whitespace();
        let mut next_word = || words.next().context("the line is incomplete");
        let kind = match next_word()? {
            "setup" => Kind::Setup,
            "fill" => Kind::Fill(next_word()?.parse()?),
            "capture" => Kind::Capture {
                variable: next_word()?.to_owned(),
                pointer: next_word()?.to_owned(),
            },
            "wait" => Kind::Wait {
                pointer: next_word()?.to_owned(),
            },
            "read" => Kind::Read(Growth::Linear),
            "read-one" => Kind::Read(Growth::Constant),
            "write" => Kind::Write(Growth::Linear),
            "write-one" => Kind::Write(Growth::Constant),
            other => anyhow::bail!("unknown kind `{other}`"),
        };
        let action = words.collect::<Vec<_>>().join(" ");
        anyhow::ensure!(!action.is_empty(), "the line has no request or command");
        Ok(Self { kind, action })
    }

    /// `None` if the step is not measured.
    pub(super) fn growth(&self) -> Option<Growth> {
        match self.kind {
            Kind::Read(growth) | Kind::Write(growth) => Some(growth),
            Kind::Setup | Kind::Fill(_) | Kind::Capture { .. } | Kind::Wait { .. } => None,
        }
    }

    pub(super) fn is_measured(&self) -> bool {
        self.growth().is_some()
    }
}

/// The lines that are neither empty nor comments.
pub(super) fn significant_lines(text: &str) -> impl Iterator<Item = &str> {
    text.lines()
        .filter(|line| !line.is_empty() && !line.starts_with('#'))
}

/// Expands `(a|b)` to one line for each alternative.
pub(super) fn expand_alternatives(line: &str) -> Vec<String> {
    let Some((before, rest)) = line.split_once('(') else {
        return vec![line.to_owned()];
    };
    let Some((alternatives, after)) = rest.split_once(')') else {
        return vec![line.to_owned()];
    };
    alternatives
        .split('|')
        .flat_map(|alternative| expand_alternatives(&format!("{before}{alternative}{after}")))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn alternatives_multiply() {
        let steps = Step::parse_all("# comment\n\nread (GET|PUT)  /(a|b) x=1\n").expect("valid");
        let actions: Vec<&str> = steps.iter().map(|step| step.action.as_str()).collect();
        assert_eq!(actions, ["GET /a x=1", "GET /b x=1", "PUT /a x=1", "PUT /b x=1"]);
    }

    #[test]
    fn incomplete_lines_are_rejected() {
        for line in ["read", "fill GET /", "capture id", "measure GET /"] {
            assert!(Step::parse_all(line).is_err(), "{line}");
        }
    }
}
