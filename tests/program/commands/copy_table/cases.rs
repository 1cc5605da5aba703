//! The configs that are copied, and what their targets have before.

use self::TargetState::{Absent, Counterpart, Inherited, Stored};

/// Cases that are copied together. They are separate from the others, so that a copier which refuses an entire
/// request hides only these.
#[derive(Default)]
pub(super) struct Section {
    /// Also the ID of the source namespace.
    pub(super) name: &'static str,
    pub(super) source: NamespaceSetup,
    pub(super) target: NamespaceSetup,
    pub(super) cases: Vec<Case>,
}

/// What a namespace has besides its configs.
#[derive(Default)]
pub(super) struct NamespaceSetup {
    pub(super) mark: Option<&'static str>,
    pub(super) secret: Option<&'static str>,
}

pub(super) struct Case {
    pub(super) title: &'static str,
    pub(super) group: &'static str,
    pub(super) data_id: String,
    pub(super) source: Version,
    pub(super) target: TargetState,
}

impl Case {
    fn named(self, group: &'static str, data_id: &str) -> Case {
        Case {
            group,
            data_id: data_id.to_owned(),
            ..self
        }
    }
}

#[derive(Clone, Copy)]
pub(super) enum TargetState {
    Absent,
    Stored(Version),
    Inherited(Version),
    /// Stored under this other Data ID.
    Counterpart(&'static str, Version),
}

#[derive(Clone, Copy)]
pub(super) struct Version {
    pub(super) content: &'static str,
    pub(super) kind: &'static str,
    /// The value of the description, the tags and the application; empty for none.
    pub(super) label: &'static str,
    /// Whether applications get the references to secrets as literal text.
    pub(super) is_literal: bool,
}

impl Version {
    fn labeled(self, label: &'static str) -> Version {
        Version { label, ..self }
    }

    fn literal(self) -> Version {
        Version {
            is_literal: true,
            ..self
        }
    }
}

fn yaml(content: &'static str) -> Version {
    Version {
        content,
        kind: "yaml",
        label: "",
        is_literal: false,
    }
}

fn text(content: &'static str) -> Version {
    Version {
        kind: "text",
        ..yaml(content)
    }
}

fn case(title: &'static str, source: Version, target: TargetState) -> Case {
    Case {
        title,
        group: "g",
        data_id: format!("{}.yaml", title.replace(',', "").replace(' ', "-")),
        source,
        target,
    }
}

const NEW: &str = "pool: 20\n";
const OLD: &str = "pool: 10\n";
const HOST_OF_SOURCE: &str = "db:\n  host: source\npool: 20\n";
const HOST_OF_TARGET: &str = "db:\n  host: target\npool: 10\n";
/// Refers to the secret of [`NamespaceSetup::secret`].
const REFERENCE: &str = "password: ${rnacos.secret.db}\n";
/// Refers to a secret that no namespace has.
const UNKNOWN_REFERENCE: &str = "password: ${rnacos.secret.unknown}\n";

pub(super) fn sections() -> [Section; 4] {
    [
        plain_target(),
        marked_target(),
        present_secret(),
        missing_secret(),
    ]
}

#[rustfmt::skip]
fn plain_target() -> Section {
    let source = yaml(NEW).labeled("source");
    let cases = vec![
        case("absent", source, Absent),
        case("same", source, Stored(source)),
        case("other content", source, Stored(yaml(OLD).labeled("target"))),
        case("other attributes only", source, Stored(yaml(NEW).labeled("target"))),
        case("other type only", yaml(NEW), Stored(text(NEW))),
        case("attributes only in target, same content", yaml(NEW), Stored(yaml(NEW).labeled("target"))),
        case("attributes only in target, other content", yaml(NEW), Stored(yaml(OLD).labeled("target"))),
        case("inherited, same content", yaml(NEW), Inherited(yaml(NEW))),
        case("inherited, other content", yaml(NEW), Inherited(yaml(OLD))),
        case("mark only in source namespace", yaml(HOST_OF_SOURCE), Stored(yaml(HOST_OF_TARGET))),
        case("counterpart with other suffix", yaml(NEW), Counterpart("shop-prod.yaml", yaml(OLD)))
            .named("g", "shop-dev.yaml"),
        case("Dubbo mapping absent", text("pay"), Absent)
            .named("mapping", "com.example.Absent"),
        case("Dubbo mapping with other providers", text("pay"), Stored(text("shop")))
            .named("mapping", "com.example.Other"),
        case("Dubbo metadata absent", text(r#"{"port":1}"#), Absent)
            .named("dubbo", "com.example.Absent:::provider:pay"),
        case("Dubbo metadata with other content", text(r#"{"port":1}"#), Stored(text(r#"{"port":2}"#)))
            .named("dubbo", "com.example.Other:::provider:pay"),
    ];
    let source = NamespaceSetup { mark: Some("db"), secret: None };
    Section { name: "plain", source, cases, ..Section::default() }
}

#[rustfmt::skip]
fn marked_target() -> Section {
    let source = yaml(HOST_OF_SOURCE);
    let target = yaml(HOST_OF_TARGET);
    let cases = vec![
        case("no marked key", yaml(NEW), Stored(yaml(OLD))),
        case("marked key, config absent", source, Absent),
        case("marked value differs", source, Stored(target)),
        case("marked value equal", source, Stored(yaml("db:\n  host: source\npool: 10\n"))),
        case("marked key only in source", source, Stored(yaml(OLD))),
        case("marked key only in target", yaml(NEW), Stored(target)),
        case("marked value inherited", source, Inherited(target)),
        case("marked key, source unparsable", yaml("db: [source\n"), Stored(target)),
    ];
    let target = NamespaceSetup { mark: Some("db"), secret: None };
    Section { name: "marked", target, cases, ..Section::default() }
}

#[rustfmt::skip]
fn present_secret() -> Section {
    let reference = yaml(REFERENCE);
    let unknown = yaml(UNKNOWN_REFERENCE).literal();
    let cases = vec![
        case("no reference", yaml(NEW), Stored(yaml(OLD))),
        case("secret present, config absent", reference, Absent),
        case("secret present, same content", reference, Stored(reference)),
        case("secret present, other content", reference, Stored(yaml(OLD))),
        case("secret present, literal in target", reference, Stored(reference.literal())),
        case("secret present, literal in source", reference.literal(), Absent),
        case("no such secret, literal in both", unknown, Stored(unknown)),
    ];
    let with_secret = || NamespaceSetup { mark: None, secret: Some("db") };
    Section { name: "secrets", source: with_secret(), target: with_secret(), cases }
}

#[rustfmt::skip]
fn missing_secret() -> Section {
    let reference = yaml(REFERENCE);
    let cases = vec![
        case("no reference, existing config", yaml(NEW), Stored(yaml(OLD))),
        case("no reference, new config", yaml(NEW), Absent),
        case("secret missing, config absent", reference, Absent),
        case("secret missing, other content", reference, Stored(yaml(OLD))),
        case("secret missing, literal in target", reference, Stored(reference.literal())),
        case("no such secret, literal in source", yaml(UNKNOWN_REFERENCE).literal(), Absent),
    ];
    let source = NamespaceSetup { mark: None, secret: Some("db") };
    Section { name: "missing", source, cases, ..Section::default() }
}
