//! Compares single responses with the model, and with the response of the source namespace.

use rand::RngExt as _;

use super::client::{ApiVersion, Client, Profile, Protocol, Read};
use super::model::{Audience, CHILD, DATA_IDS, DataId, Model, Namespace, PARENT, SERVICES, Service, User};
use super::{Checked, GO, Run, profile};
use crate::harness::pick;

const NAMES_PER_PAGE: usize = 2;

/// Who sends a request, and where.
#[derive(Clone, Copy, Debug)]
pub(super) struct Query {
    pub(super) profile: Profile,
    pub(super) version: ApiVersion,
    pub(super) node: usize,
    service: Service,
}

pub(super) fn expected_read(model: &Model, reader: Profile, data_id: DataId) -> Read {
    match model.effective(reader.namespace, data_id, reader.audience) {
        None => Read::Missing,
        Some(effective) if effective.uses_secret && reader.user == User::Developer => Read::Denied,
        Some(effective) => Read::Found(effective.content),
    }
}

impl Run {
    pub(super) fn choose_query(&mut self) -> Query {
        let node = self.healthy_node();
        let random = &mut self.random;
        let protocol = pick(random, &[GO, Protocol::Http, Protocol::Http]);
        let namespace = pick(random, &[CHILD, CHILD, CHILD, PARENT]);
        let audience = pick(random, &[Audience::Everybody, Audience::Beta, Audience::Tagged]);
        Query {
            profile: Profile {
                clusters: pick(random, &["", "", "west"]),
                ..profile(protocol, namespace, User::Service, audience)
            },
            version: pick(random, &[ApiVersion::V1, ApiVersion::V2, ApiVersion::V3]),
            node,
            service: pick(random, &SERVICES),
        }
    }

    pub(super) async fn connect(&self, query: &Query) -> Checked<Client> {
        let mut client = Client::connect(&self.cluster, query.profile, query.node).await?;
        client.version = query.version;
        Ok(client)
    }

    /// Checks a random read of a config, on a node that has applied all writes.
    pub(super) async fn check_config_read(&mut self) -> Checked {
        let mut query = self.choose_query();
        let data_id = pick(&mut self.random, &DATA_IDS);
        if query.profile.namespace == CHILD && self.random.random_bool(0.3) {
            query.profile.user = User::Developer;
        }
        let Profile {
            namespace, audience, ..
        } = query.profile;
        let mut client = self.connect(&query).await?;
        let response = client.read_config(namespace, data_id).await;
        let expected = expected_read(&self.model, query.profile, data_id);
        if response.read != expected {
            let invariant = if expected == Read::Denied { "P3" } else { "P1" };
            return Err(format!(
                "{invariant}: {query:?} gets {response:?} of {data_id}, not {expected:?}"
            ));
        }

        let effective = self.model.effective(namespace, data_id, audience);
        let inherited = effective.filter(|effective| effective.source != namespace);
        let source = inherited.as_ref().map(|effective| effective.source);
        let names_source = query.profile.protocol == Protocol::Http && expected != Read::Denied;
        if names_source && response.source.as_deref() != source {
            return Err(format!(
                "P1: {query:?} gets {response:?} of {data_id}, whose source is {source:?}"
            ));
        }
        if let Some(inherited) = inherited.filter(|_| query.profile.user == User::Service) {
            let original = client.read_config(inherited.source, data_id).await;
            if original.details != response.details {
                return Err(format!(
                    "P1: {query:?} gets {response:?}, but the source gives {original:?}"
                ));
            }
            self.cluster.verdict.count("inherited reads");
            if inherited.audience != Audience::Everybody {
                self.cluster.verdict.count("inherited gray versions");
            }
            if inherited.uses_secret {
                self.cluster.verdict.count("inherited secrets");
            }
        }
        self.check_guess(data_id).await
    }

    /// Listens as the developer, with the MD5 of the right password and of a wrong one.
    async fn check_guess(&mut self, data_id: DataId) -> Checked {
        let mut query = self.choose_query();
        query.profile.user = User::Developer;
        query.profile.namespace = CHILD;
        let effective = self.model.effective(CHILD, data_id, query.profile.audience);
        let Some(effective) = effective.filter(|effective| effective.uses_secret) else {
            return Ok(());
        };

        let mut client = self.connect(&query).await?;
        let mut responses = Vec::new();
        for guess in [effective.content.clone(), effective.content + "?"] {
            let is_changed = if query.profile.protocol == Protocol::Http {
                let changed = client.long_poll(&[(data_id, Some(&guess))], false).await;
                changed.map(|changed| changed.contains(&data_id))
            } else {
                client.listen(data_id, Some(&guess)).await
            };
            responses.push(is_changed);
        }
        if responses[0] != responses[1] {
            return Err(format!(
                "P3: {query:?} can confirm a guess of {data_id}: {responses:?}"
            ));
        }
        self.cluster.verdict.count("guesses");
        Ok(())
    }

    /// Checks an instance list and the service names. They may be outdated until the registry is replicated.
    pub(super) async fn check_query(&mut self, query: &Query) -> Checked {
        let mut client = self.connect(query).await?;
        let namespace = query.profile.namespace;
        let list = client.query(namespace, query.service).await;
        let expected = self.model.hosts(namespace, query.service, query.profile.clusters);
        let Some(list) = list.as_ref().filter(|list| list.hosts == expected) else {
            return Err(format!("P5: {query:?} gets {list:?}, not {expected:?}"));
        };

        let source = self.model.service_source(namespace, query.service);
        if let Some(source) = source.filter(|source| *source != namespace) {
            let original = client.query(source, query.service).await;
            if original
                .as_ref()
                .is_none_or(|original| original.details != list.details)
            {
                return Err(format!(
                    "P5: {query:?} gets {list:?}, but the source gives {original:?}"
                ));
            }
            self.cluster.verdict.count("inherited lists");
        }
        self.check_service_names(&mut client, query).await
    }

    async fn check_service_names(&self, client: &mut Client, query: &Query) -> Checked {
        let mut names = Vec::new();
        let mut counts = Vec::new();
        for page in 1..=SERVICES.len().div_ceil(NAMES_PER_PAGE) {
            let response = client.service_names(page as i32, NAMES_PER_PAGE as i32).await;
            let (count, page_names) = response.ok_or(format!("P7: {query:?} gets no service names"))?;
            counts.push(count);
            names.extend(page_names);
        }

        let namespace = query.profile.namespace;
        let chain = self.model.service_chain(namespace);
        let is_expected = |service: &Service| {
            let is_known = |source: &Namespace| self.model.known_services.contains(&(*source, *service));
            let may_linger = chain.iter().any(is_known) && names.iter().any(|name| name == service);
            self.model.service_source(namespace, service).is_some() || may_linger
        };
        let expected = Vec::from_iter(SERVICES.into_iter().filter(is_expected));
        if names != expected || counts.iter().any(|count| *count != names.len()) {
            return Err(format!(
                "P7: {query:?} gets {names:?} with the counts {counts:?}, not {expected:?}"
            ));
        }
        Ok(())
    }
}
