//! A registry of another maker, into which items are written one by one.

use std::collections::BTreeMap;

use crate::Failure;
use client::{AccessList, Attributes, Audience, Client, ClientError, Condition, NewConfig};
use domain::ai::resource;
use migration::item::{Config, Instance, Item, Namespace, Service, Variant, default_as_empty};
use migration::report::{Imported, Outcome};
use migration::running::Kind;
use migration::writing;
use serde_json::Value;

pub(super) struct Target {
    pub(super) client: Client,
    kind: Kind,
    /// Whether the server lists variants by tag.
    lists_tags: bool,
    /// Whether the server has a place for prompts and skills.
    holds_resources: bool,
    /// Names of the namespaces by id.
    namespaces: BTreeMap<String, String>,
    roles: Vec<Value>,
    permissions: Vec<Value>,
}

const NO_HASHES: &str = "its API takes no hash of a password: create the user there";

type Written = Result<Imported, ClientError>;

fn refused(why: &str) -> Written {
    Ok(Imported::new(Outcome::Refused, why))
}

/// What to do with something that may exist there. `differs` is `None` if it does not.
fn step(differs: Option<bool>, overwrites: bool, what: &str) -> Result<Outcome, Imported> {
    match differs {
        None => Ok(Outcome::Created),
        Some(false) => Err(Outcome::Equal.into()),
        Some(true) if overwrites => Ok(Outcome::Changed),
        Some(true) => Err(Imported::new(Outcome::Kept, what)),
    }
}

impl Target {
    pub(super) async fn open(mut client: Client, kind: Kind) -> Result<Target, Failure> {
        let namespaces = client.namespaces().await?;
        let named = namespaces
            .into_iter()
            .map(|it| (default_as_empty(&it.id).to_owned(), it.name));
        let (mut roles, mut permissions) = (Vec::new(), Vec::new());
        if kind == Kind::Nacos {
            // Without them, the attempt to add one says what is wrong.
            roles = client.access_list(AccessList::Roles).await.unwrap_or_default();
            permissions = client
                .access_list(AccessList::Permissions)
                .await
                .unwrap_or_default();
        }
        let holds_resources = kind == Kind::Nacos
            && match client.resource_names(resource::Kind::Prompt, "").await {
                Ok(names) => names.is_some(),
                Err(error @ ClientError::Unreachable(_)) => return Err(error.into()),
                // The attempt to write one says what is wrong.
                Err(_) => true,
            };
        Ok(Target {
            holds_resources,
            lists_tags: kind == Kind::Nacos && client.is_rnacos().await?,
            namespaces: named.collect(),
            client,
            kind,
            roles,
            permissions,
        })
    }

    /// The reason for which the registry has no place for such an item.
    pub(super) fn cannot_hold(&self, item: &Item) -> Option<&'static str> {
        match item {
            Item::User(_) => Some(NO_HASHES),
            Item::Role(_) | Item::Permission(_) if self.kind == Kind::RNacos => {
                Some("r-nacos has three fixed roles")
            }
            Item::Variant(_) if self.kind == Kind::RNacos => Some("r-nacos has no variants"),
            Item::Resource(_) if self.kind == Kind::RNacos => Some(migration::r_nacos::NO_RESOURCES),
            Item::Resource(_) if !self.holds_resources => Some("Nacos has prompts and skills only since 3.2"),
            _ => None,
        }
    }

    /// Writes an item, unless this is a dry run.
    pub(super) async fn put(
        &mut self,
        item: &Item,
        overwrites: bool,
        dry_run: bool,
    ) -> Result<Imported, Failure> {
        let done = match item {
            Item::Namespace(it) => self.namespace(it, dry_run).await,
            Item::Config(it) => self.config(it, overwrites, dry_run).await,
            Item::Variant(it) => self.variant(it, overwrites, dry_run).await,
            Item::Service(it) => self.service(it, overwrites, dry_run).await,
            Item::Instance(it) => self.instance(it, overwrites, dry_run).await,
            Item::Resource(it) => {
                match super::resources::put(&mut self.client, it, overwrites, dry_run).await {
                    // Permissions for the AI registry are given apart from all others.
                    Err(ClientError::NotAllowed(why)) => refused(&why),
                    done => done,
                }
            }
            Item::User(_) => refused(NO_HASHES),
            Item::Role(it) if has(&self.roles, &[("role", &it.role), ("username", &it.user)]) => {
                Ok(Outcome::Equal.into())
            }
            Item::Permission(it)
                if has(
                    &self.permissions,
                    &[
                        ("role", &it.role),
                        ("resource", &it.resource),
                        ("action", &it.action),
                    ],
                ) =>
            {
                Ok(Outcome::Equal.into())
            }
            Item::Role(_) | Item::Permission(_) if dry_run => Ok(Outcome::Created.into()),
            Item::Role(it) => writing::add_role(&mut self.client, it)
                .await
                .map(|()| Outcome::Created.into()),
            Item::Permission(it) => writing::add_permission(&mut self.client, it)
                .await
                .map(|()| Outcome::Created.into()),
        };
        match done {
            Err(error @ (ClientError::Unreachable(_) | ClientError::NotAllowed(_))) => {
                Err(Failure::NotDone(format!("{}: {error}", item.label())))
            }
            Err(error) => Ok(Imported::new(Outcome::Refused, error.to_string())),
            Ok(outcome) => Ok(outcome),
        }
    }

    async fn namespace(&mut self, it: &Namespace, dry_run: bool) -> Written {
        match self.namespaces.get(&it.id) {
            Some(name) if *name == it.name => return Ok(Outcome::Equal.into()),
            Some(name) => return Ok(Imported::new(Outcome::Kept, format!("it is called {name} there"))),
            None if dry_run => {}
            None => {
                self.client
                    .add_namespace(&it.id, &it.name, &it.description)
                    .await?
            }
        }
        Ok(Outcome::Created.into())
    }

    async fn config(&mut self, it: &Config, overwrites: bool, dry_run: bool) -> Written {
        let key = (
            it.name.public_namespace(),
            it.name.group.as_str(),
            it.name.name.as_str(),
        );
        let there = self.client.config(key).await?;
        let mut lost = Vec::new();
        let attributes = match self.kind {
            Kind::Nacos => it.attributes.clone(),
            // It keeps no others.
            Kind::RNacos => {
                let kept = Attributes {
                    kind: it.attributes.kind.clone(),
                    description: it.attributes.description.clone(),
                    encrypted_data_key: it.attributes.encrypted_data_key.clone(),
                    ..Attributes::default()
                };
                lost = it.attributes.differences(&kept);
                kept
            }
        };
        let differs = there.as_ref().map(|there| {
            // r-nacos does not tell attributes.
            let has_others =
                self.kind == Kind::Nacos && !attributes.differences(&there.attributes).is_empty();
            there.content != it.content || has_others
        });
        let done = match step(differs, overwrites, "another one is there") {
            Ok(done) => done,
            Err(outcome) => return Ok(outcome),
        };
        if !dry_run {
            let condition = match &there {
                Some(there) => Condition::Md5(&there.md5),
                None => Condition::Absent,
            };
            let new = NewConfig {
                content: &it.content,
                attributes: &attributes,
                message: "from rnacos",
                condition,
            };
            self.client.publish(key, new).await?;
        }
        let why = if lost.is_empty() {
            String::new()
        } else {
            format!("without {}", lost.join(", "))
        };
        Ok(Imported::new(done, why))
    }

    async fn variant(&mut self, it: &Variant, overwrites: bool, dry_run: bool) -> Written {
        let audience = match it.rule.kind.as_str() {
            "beta" => Audience::Addresses(&it.rule.expression),
            "tag" => Audience::Tag(&it.rule.expression),
            kind => {
                return refused(&format!(
                    "Nacos does not take variants of the kind {kind} over its API"
                ));
            }
        };
        let name = &it.config.name;
        let key = (name.public_namespace(), name.group.as_str(), name.name.as_str());
        let there = self.client.variants(key).await?;
        let there = there.iter().find(|there| there.name == it.variant);
        if there.is_none() && matches!(audience, Audience::Tag(_)) && !self.lists_tags && !overwrites {
            let why = "Nacos does not tell whether it has one already: use `--policy overwrite`";
            return Ok(Imported::new(Outcome::Kept, why));
        }
        let differs = there.map(|there| {
            there.config.content != it.config.content || there.rule["expr"] != it.rule.expression.as_str()
        });
        let done = match step(differs, overwrites, "another one is there") {
            Ok(done) => done,
            Err(outcome) => return Ok(outcome),
        };
        if !dry_run {
            let Config {
                content, attributes, ..
            } = &it.config;
            self.client
                .publish_variant(key, audience, content, attributes)
                .await?;
        }
        Ok(Imported::new(done, ""))
    }

    async fn service(&mut self, it: &Service, overwrites: bool, dry_run: bool) -> Written {
        let key = (
            it.name.public_namespace(),
            it.name.group.as_str(),
            it.name.name.as_str(),
        );
        let there = self.client.service_settings(key).await?;
        let differs = there.map(|there| {
            there.protect_threshold.total_cmp(&it.protect_threshold).is_ne() || there.metadata != it.metadata
        });
        let done = match step(differs, overwrites, "it has other settings there") {
            Ok(done) => done,
            Err(outcome) => return Ok(outcome),
        };
        if !dry_run {
            writing::set_service(&mut self.client, it, differs.is_none()).await?;
        }
        Ok(Imported::new(done, ""))
    }

    async fn instance(&mut self, it: &Instance, overwrites: bool, dry_run: bool) -> Written {
        let key = (
            it.name.public_namespace(),
            it.name.group.as_str(),
            it.name.name.as_str(),
        );
        let there = match self.client.instances(key).await {
            Err(ClientError::NotFound(_) | ClientError::Refused(_)) => Vec::new(),
            there => there?,
        };
        let port = it.port.to_string();
        let there = there.iter().find(|there| there.ip == it.ip && there.port == port);
        let differs = there.map(|there| {
            there
                .weight
                .parse::<f64>()
                .ok()
                .is_none_or(|weight| weight.total_cmp(&it.weight).is_ne())
                || (there.enabled != "false") != it.enabled
                || there.metadata != serde_json::json!(it.metadata)
        });
        let done = match step(
            differs,
            overwrites,
            "it has another weight, state or metadata there",
        ) {
            Ok(done) => done,
            Err(outcome) => return Ok(outcome),
        };
        if !dry_run {
            writing::set_instance(&mut self.client, it).await?;
        }
        Ok(Imported::new(done, ""))
    }
}

/// Whether one of the rows has all these values.
fn has(rows: &[Value], wanted: &[(&str, &String)]) -> bool {
    let is_it = |row: &&Value| wanted.iter().all(|(name, value)| row[*name] == value.as_str());
    rows.iter().any(|row| is_it(&row))
}
