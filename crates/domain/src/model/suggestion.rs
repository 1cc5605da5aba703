//! Suggestions for mistyped names.

/// The candidate with the smallest edit distance to `name`, if that is at most `edits_max`. Case is ignored.
pub fn nearest_name<'a>(
    name: &str,
    candidates: impl IntoIterator<Item = &'a str>,
    edits_max: usize,
) -> Option<&'a str> {
    let name = name.to_lowercase();
    let length = name.chars().count();
    let distances = candidates.into_iter().filter_map(|candidate| {
        let lowercase = candidate.to_lowercase();
        // The distance takes quadratic time, and is at least the difference of the lengths.
        let may_be_near = lowercase.chars().count().abs_diff(length) <= edits_max;
        may_be_near.then(|| (strsim::osa_distance(&name, &lowercase), candidate))
    });
    distances
        .min()
        .filter(|(edits, _)| *edits <= edits_max)
        .map(|(_, it)| it)
}

/// The error for a namespace ID that does not exist, with a suggested correction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnknownNamespace {
    given: String,
    /// The ID of the namespace that was probably meant.
    pub suggestion: Option<String>,
    /// Whether the input is the display name of the suggested namespace.
    pub is_display_name: bool,
    /// Whether one edit turns the input into an ID or a name. Another number, as in `pr-102`, is no misspelling.
    pub is_misspelling: bool,
}

impl UnknownNamespace {
    /// Returns an error with a suggestion if `given` is not an ID in `namespaces`, a list of IDs and display
    /// names.
    pub fn detect(given: &str, namespaces: &[(&str, &str)]) -> Option<UnknownNamespace> {
        let given = given.trim();
        if matches!(given, "" | "public") || namespaces.iter().any(|(id, _)| *id == given) {
            return None;
        }
        let names = namespaces.iter().flat_map(|(id, name)| [*id, *name]);
        let exact = namespaces.iter().find(|(_, name)| *name == given);
        let without_digits = |name: &str| name.replace(|c: char| c.is_ascii_digit(), "");
        let others = names
            .clone()
            .filter(|name| without_digits(name) != without_digits(given));
        let is_misspelling = nearest_name(given, others, 1).is_some();
        let near = nearest_name(given, names, given.chars().count().div_ceil(2));
        let meant = exact.or_else(|| {
            namespaces
                .iter()
                .find(|(id, name)| near.is_some_and(|near| [*id, *name].contains(&near)))
        });
        Some(UnknownNamespace {
            given: given.to_owned(),
            suggestion: meant.map(|(id, _)| (*id).to_owned()),
            is_display_name: exact.is_some(),
            is_misspelling,
        })
    }
}

impl std::fmt::Display for UnknownNamespace {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let given = &self.given;
        match &self.suggestion {
            Some(id) if self.is_display_name => write!(
                f,
                "{given} is the display name of a namespace, not its ID; use {id}"
            ),
            Some(id) => write!(f, "namespace {given} does not exist; did you mean {id}?"),
            None => write!(
                f,
                "namespace {given} does not exist; `rnacos namespace ls` lists the IDs"
            ),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::UnknownNamespace;

    #[test]
    fn unknown_id_suggests_intended_namespace() {
        let all = [("prod", "Production"), ("test", "prod-old"), ("3f2c", "生产")];
        let message = |given| {
            UnknownNamespace::detect(given, &all)
                .map(|it| it.to_string())
                .unwrap_or_default()
        };
        assert_eq!(message("prod") + &message("public"), "");
        assert!(message("Production").ends_with("not its ID; use prod"));
        assert!(message("生产").ends_with("use 3f2c"));
        for typo in ["prdo", "PROD", "production"] {
            assert!(message(typo).ends_with("did you mean prod?"), "{typo}");
        }
        assert!(message("warehouse").ends_with("lists the IDs"));
    }
}
