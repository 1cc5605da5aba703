//! Notices that operators must read before migrating applications. They are shown at the end of an import.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// Maximum number of affected items that a migration notice lists by name.
const NAMES_PER_NOTICE_MAX: usize = 1_000;

/// A behaviour that differs after the migration, or a limitation of the import.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, schemars::JsonSchema,
)]
#[serde(rename_all = "camelCase")]
pub enum Topic {
    /// A user is created with a publicly known password.
    PublicPasswords,
    /// An administrator is left out because of a publicly known password.
    PublicAdministrators,
    /// The source server requires applications to authenticate.
    Logins,
    /// The source server checks the health of a service's persistent instances.
    HealthChecks,
    /// The source server uses HTTP health checks.
    HttpChecks,
    /// The source server uses MySQL health checks.
    MysqlChecks,
    /// A service has a selector.
    Selectors,
    /// A service has ephemeral and persistent instances, which only Nacos 1 allows.
    MixedServices,
    /// A config is imported as ciphertext with its data key.
    StaysEncrypted,
    /// An encrypted config is not imported.
    LeftEncrypted,
    /// An encrypted config is imported as plaintext, as the operator requested.
    Decrypted,
    /// Applications use a namespace that was never created.
    Uncreated,
    /// The source server cannot list all namespaces that are in use but were never created.
    UntoldNamespaces,
    /// The source server has a MySQL database, or does not report its database type.
    Database,
    /// The source server uses a database other than MySQL, which rnacos cannot import.
    OtherDatabase,
    /// The config history in the source database has timestamps in the future.
    TimeZone,
    /// A name is rejected unless the parameter check is off.
    CheckedNames,
    /// A name, address or port is always rejected.
    UnsupportedNames,
    /// An ephemeral instance is offline, or has the weight 0.
    OfflineInstances,
    /// Applications use a service without a namespace, which Nacos keeps apart from `public`.
    EmptyNamespace,
    /// The MD5 that the source stores for a config is not that of the content that was read.
    OutdatedMd5s,
    /// An export cannot compare or copy the password of a user.
    Passwords,
}

impl Topic {
    /// The text of the migration notice: an explanation and the recommended action.
    pub fn explanation(self) -> &'static str {
        match self {
            Topic::PublicPasswords => {
                "Anyone can log in as these users, because their passwords are publicly known: \
                 change the passwords, or import without users"
            }
            Topic::PublicAdministrators => {
                "These administrators are left out, because their passwords are publicly known: if this cluster has \
                 no administrator, create one with the setup link in its log"
            }
            Topic::Logins => {
                "Client authentication is enabled in the source but not in this cluster: set \
                 RNACOS_ENABLE_OPEN_API_AUTH=true on all nodes, or anyone can read and modify configs"
            }
            Topic::HealthChecks => {
                "Health checks of persistent instances are disabled in this cluster: set \
                 RNACOS_NAMING_HEALTH_CHECKS=all on all nodes, or failed instances of these services remain marked \
                 as healthy"
            }
            Topic::HttpChecks => {
                "HTTP health checks are disabled in this cluster: set RNACOS_NAMING_HEALTH_CHECKS=all on all nodes \
                 for these services"
            }
            Topic::MysqlChecks => {
                "rnacos does not run health checks of type MYSQL: use TCP for these services"
            }
            Topic::Selectors => {
                "rnacos stores selectors but does not apply them: consumers receive all instances of these services"
            }
            Topic::MixedServices => {
                "These services have both ephemeral and persistent instances, but rnacos allows only one type per \
                 service: their applications cannot register until the persistent instances are removed"
            }
            Topic::StaysEncrypted => {
                "These configs remain encrypted, and rnacos never decrypts them: only applications whose SDK has the \
                 encryption plugin can read them"
            }
            Topic::LeftEncrypted => {
                "These encrypted configs are skipped because the source does not provide the ciphertext and its key: \
                 use `rnacos import mysql`, or store them in plain text with --decrypt"
            }
            Topic::Decrypted => {
                "These configs are encrypted in the source but are stored in plain text in this cluster"
            }
            Topic::Uncreated => {
                "Applications use these namespaces, but they were never created in the source: their data is \
                 copied like that of any other namespace"
            }
            Topic::UntoldNamespaces => {
                "The source did not report all namespaces that are in use but were never created: import them with \
                 --namespace"
            }
            Topic::Database => {
                "Config history, tag gray versions and beta versions without a stable version exist only in the \
                 Nacos database: if it is MySQL or MariaDB, import them with `rnacos import mysql`, unless you have \
                 already done so"
            }
            Topic::OtherDatabase => {
                "Config history, tag gray versions and beta versions without a stable version cannot be imported \
                 because Nacos does not use MySQL: publish these gray versions again in this cluster"
            }
            Topic::TimeZone => {
                "The history of these configs has timestamps in the future, so the Nacos database uses a different \
                 time zone: set --timezone to the serverTimezone in the Nacos JDBC URL, such as Asia/Shanghai. \
                 History is stored only on the first import of a config"
            }
            Topic::CheckedNames => {
                "This cluster rejects these names, which Nacos accepts before version 2.3: set \
                 RNACOS_PARAM_CHECK=false on all nodes and import again, or rename them in the applications"
            }
            Topic::UnsupportedNames => {
                "rnacos always rejects the name, cluster, address or port of these items: change them in the \
                 applications before you switch those"
            }
            Topic::OfflineInstances => {
                "These ephemeral instances are offline or have the weight 0, which only a live migration copies: \
                 without one, they get traffic after the switch, until you take them offline again"
            }
            Topic::EmptyNamespace => {
                "Applications use these services without a namespace, which hides them from an import and a sync: \
                 set the namespace `public` in these applications first"
            }
            Topic::OutdatedMd5s => {
                "The MD5s that the source stores for these configs do not match the content that was read, as after \
                 an edit with SQL: check their content"
            }
            Topic::Passwords => {
                "An export cannot compare or copy passwords: if a password was changed in this cluster, change it in \
                 the target too"
            }
        }
    }
}

/// A migration notice, with the items that it affects.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, schemars::JsonSchema)]
pub struct Notice {
    /// The subject of the notice.
    pub topic: Topic,
    /// Explanation and recommended action, from [`Topic::explanation`].
    pub text: &'static str,
    /// Number of affected configs, services or namespaces.
    pub count: usize,
    /// Names of the affected items, truncated to the first 1,000.
    pub names: Vec<String>,
}

/// The migration warnings collected during an import.
#[derive(Clone, Debug, Default)]
pub struct Notices(BTreeMap<Topic, Notice>);

impl Notices {
    /// Records a migration notice, with the name of an affected item.
    pub fn add(&mut self, topic: Topic, name: Option<String>) {
        let notice = self.0.entry(topic).or_insert_with(|| Notice {
            topic,
            text: topic.explanation(),
            count: 0,
            names: Vec::new(),
        });
        notice.count += usize::from(name.is_some());
        if notice.names.len() < NAMES_PER_NOTICE_MAX {
            notice.names.extend(name);
        }
    }

    /// Removes the notices that do not apply, because the target cluster already has the recommended
    /// settings.
    pub fn remove(&mut self, topics: &[Topic]) {
        self.0.retain(|topic, _| !topics.contains(topic));
    }

    /// Whether there is a notice on this topic.
    pub fn has_topic(&self, topic: Topic) -> bool {
        self.0.contains_key(&topic)
    }

    /// All notices, in the order of [`Topic`].
    pub fn all(&self) -> Vec<&Notice> {
        self.0.values().collect()
    }
}
