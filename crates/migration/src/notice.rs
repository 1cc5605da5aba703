//! What a company must know before its applications move. An import ends with it.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// Maximum number of names in a notice.
const NAMES_MAX: usize = 1_000;

/// Something that works differently after the move, or that the import cannot do.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Topic {
    /// Applications log in at the source.
    Logins,
    /// The source checks the health of a service's persistent instances.
    HealthChecks,
    /// It checks them with HTTP requests.
    HttpChecks,
    /// It checks them with database queries.
    MysqlChecks,
    /// A service has a selector.
    Selectors,
    /// A service has ephemeral and persistent instances, which only Nacos 1 allows.
    MixedServices,
    /// A config comes along as cipher text with its key.
    StaysEncrypted,
    /// An encrypted config does not come along.
    LeftEncrypted,
    /// An encrypted config comes along in plain text, as the operator has asked.
    Decrypted,
    /// Applications use a namespace that nobody has created.
    Uncreated,
    /// The source does not tell all such namespaces.
    UntoldNamespaces,
    /// The source has a MySQL database, or does not tell which one it has.
    Database,
    /// The source has a database that no command reads.
    OtherDatabase,
    /// The history in the database has times in the future.
    TimeZone,
}

impl Topic {
    /// What it means, and what to do.
    pub fn text(self) -> &'static str {
        match self {
            Topic::Logins => {
                "Applications must log in there, but not here: set RNACOS_ENABLE_OPEN_API_AUTH=true on all nodes, or anybody can read and change configs"
            }
            Topic::HealthChecks => {
                "Health checks of persistent instances are off here: set RNACOS_NAMING_HEALTH_CHECKS=all on all nodes, or dead instances of these services stay healthy"
            }
            Topic::HttpChecks => {
                "Health checks over HTTP are off here: set RNACOS_NAMING_HEALTH_CHECKS=all on all nodes for these services"
            }
            Topic::MysqlChecks => {
                "Health checks of the type MYSQL are never executed here: choose TCP for these services"
            }
            Topic::Selectors => {
                "Selectors are stored but have no effect here: consumers get all instances of these services"
            }
            Topic::MixedServices => {
                "These services have ephemeral and persistent instances, and a service has one kind here: their applications cannot register until the persistent ones are removed"
            }
            Topic::StaysEncrypted => {
                "These configs stay encrypted, and this server never decrypts: only applications whose SDK has the encryption plugin can read them"
            }
            Topic::LeftEncrypted => {
                "These encrypted configs are left out, because the source has no cipher text with its key: use `rnacos import mysql`, or store them in plain text with --decrypt"
            }
            Topic::Decrypted => "These configs are encrypted there, and are stored in plain text here",
            Topic::Uncreated => {
                "Applications use these namespaces, although nobody has created them there: the import takes them over and creates them here"
            }
            Topic::UntoldNamespaces => {
                "The source has not told all namespaces that are used without having been created: import those with --namespace"
            }
            Topic::Database => {
                "The history, variants by tag, and betas without a formal config are only in the database of Nacos: if it is MySQL or MariaDB, import them with `rnacos import mysql`, unless you have already done so"
            }
            Topic::OtherDatabase => {
                "The history, variants by tag, and betas without a formal config cannot come along, because Nacos does not use MySQL: publish such variants again here"
            }
            Topic::TimeZone => {
                "The history of these configs has times in the future, so Nacos writes its database in another time zone: set --timezone to the serverTimezone in its JDBC URL, such as Asia/Shanghai. Only the first import of a config stores its history"
            }
        }
    }
}

/// A topic with what it concerns.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Notice {
    /// The topic.
    pub topic: Topic,
    /// See [`Topic::text`].
    pub text: &'static str,
    /// Number of configs, services or namespaces that it concerns.
    pub count: usize,
    /// The first of them.
    pub names: Vec<String>,
}

/// The notices of an import.
#[derive(Clone, Debug, Default)]
pub struct Notices(BTreeMap<Topic, Notice>);

impl Notices {
    /// Adds a topic, with the name of something that it concerns.
    pub fn add(&mut self, topic: Topic, name: Option<String>) {
        let notice = self.0.entry(topic).or_insert_with(|| Notice {
            topic,
            text: topic.text(),
            count: 0,
            names: Vec::new(),
        });
        notice.count += usize::from(name.is_some());
        if notice.names.len() < NAMES_MAX {
            notice.names.extend(name);
        }
    }

    /// Removes the topics for which the settings of the target need no change.
    pub fn remove(&mut self, topics: &[Topic]) {
        self.0.retain(|topic, _| !topics.contains(topic));
    }

    /// Whether there is a notice on this topic.
    pub fn has(&self, topic: Topic) -> bool {
        self.0.contains_key(&topic)
    }

    /// All notices, in the order of [`Topic`].
    pub fn all(&self) -> Vec<&Notice> {
        self.0.values().collect()
    }
}
