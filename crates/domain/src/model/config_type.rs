//! The format of a config's content.

/// Declared format of a config's content. It only affects editors and the `Config-Type` header.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum ConfigType {
    /// `text`, also used for all unknown formats.
    #[default]
    Text,
    /// JSON content (`json`).
    Json,
    /// XML content (`xml`).
    Xml,
    /// YAML content (`yaml`).
    Yaml,
    /// HTML content (`html`).
    Html,
    /// Java properties (`properties`).
    Properties,
    /// TOML content (`toml`).
    Toml,
    /// The Nacos type `unset`, which declares no format.
    Unset,
}

impl ConfigType {
    /// All config types.
    pub const ALL: [ConfigType; 8] = [
        ConfigType::Text,
        ConfigType::Json,
        ConfigType::Xml,
        ConfigType::Yaml,
        ConfigType::Html,
        ConfigType::Properties,
        ConfigType::Toml,
        ConfigType::Unset,
    ];

    /// Parses a config type name. Missing and unknown names, including upper-case ones, become `text`, to match the
    /// behavior of Nacos 2.5.1.
    pub fn from_name(name: &str) -> ConfigType {
        ConfigType::ALL
            .into_iter()
            .find(|kind| kind.as_str() == name)
            .unwrap_or_default()
    }

    /// Infers the type from a file name extension, as Nacos does.
    pub fn from_file_name(name: &str) -> ConfigType {
        let ending = name.rsplit_once('.').map_or("", |(_, ending)| ending);
        match ending.to_ascii_lowercase().as_str() {
            "yaml" | "yml" => ConfigType::Yaml,
            "properties" => ConfigType::Properties,
            "json" => ConfigType::Json,
            "xml" => ConfigType::Xml,
            "html" | "htm" => ConfigType::Html,
            "toml" => ConfigType::Toml,
            _ => ConfigType::Text,
        }
    }

    /// The name used in requests and responses.
    pub fn as_str(self) -> &'static str {
        match self {
            ConfigType::Text => "text",
            ConfigType::Json => "json",
            ConfigType::Xml => "xml",
            ConfigType::Yaml => "yaml",
            ConfigType::Html => "html",
            ConfigType::Properties => "properties",
            ConfigType::Toml => "toml",
            ConfigType::Unset => "unset",
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_round_trip_and_default_to_text() {
        for kind in ConfigType::ALL {
            assert_eq!(ConfigType::from_name(kind.as_str()), kind);
        }
        for unknown in ["", "JSON", "yml", "nosuch"] {
            assert_eq!(ConfigType::from_name(unknown), ConfigType::Text);
        }
    }
}
