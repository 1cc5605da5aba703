//! The groups of parameters that name a config, a service, a namespace or a page. The request parses them, so that the
//! handler gets the same resource as the permission check.

use super::Presence::{Optional, Required};
use super::{EncodeParameters, Parameter, ParameterList, ParameterSource, Parameters};
use crate::model::{ConfigKey, NamespaceId, PageRequest, ServiceKey};

const NAMESPACE: Parameter =
    Parameter::new::<String>(Optional, "namespaceId", "The namespace. The default is `public`.");

impl Parameters for NamespaceId {
    const LIST: ParameterList = ParameterList {
        groups: &[],
        own: &[NAMESPACE],
    };

    fn read<Source: ParameterSource>(source: &Source) -> Result<NamespaceId, Source::Error> {
        source.namespace()
    }
}

impl EncodeParameters for NamespaceId {
    fn encode(&self, pairs: &mut Vec<(&'static str, String)>) {
        pairs.push(("namespaceId", self.as_public_str().to_owned()));
    }
}

impl Parameters for ConfigKey {
    const LIST: ParameterList = ParameterList {
        groups: &[],
        own: &[
            NAMESPACE,
            Parameter::new::<String>(Required, "groupName", "The group."),
            Parameter::new::<String>(Required, "dataId", "The Data ID."),
        ],
    };

    fn read<Source: ParameterSource>(source: &Source) -> Result<ConfigKey, Source::Error> {
        source.config()
    }
}

impl EncodeParameters for ConfigKey {
    fn encode(&self, pairs: &mut Vec<(&'static str, String)>) {
        self.namespace_id().encode(pairs);
        pairs.push(("groupName", self.group().to_owned()));
        pairs.push(("dataId", self.data_id().to_owned()));
    }
}

impl Parameters for ServiceKey {
    const LIST: ParameterList = ParameterList {
        groups: &[],
        own: &[
            NAMESPACE,
            Parameter::new::<String>(
                Optional,
                "groupName",
                "The group. The default is `DEFAULT_GROUP`.",
            ),
            Parameter::new::<String>(Required, "serviceName", "The service."),
        ],
    };

    fn read<Source: ParameterSource>(source: &Source) -> Result<ServiceKey, Source::Error> {
        source.service()
    }
}

impl EncodeParameters for ServiceKey {
    fn encode(&self, pairs: &mut Vec<(&'static str, String)>) {
        self.namespace_id().encode(pairs);
        pairs.push(("groupName", self.group().to_owned()));
        pairs.push(("serviceName", self.name().to_owned()));
    }
}

impl Parameters for PageRequest {
    const LIST: ParameterList = ParameterList {
        groups: &[],
        own: &[
            Parameter::new::<u32>(Optional, "pageNo", "Page number, starting at 1."),
            Parameter::new::<u32>(
                Optional,
                "pageSize",
                "Number of items per page. The default is 100.",
            ),
        ],
    };

    fn read<Source: ParameterSource>(source: &Source) -> Result<PageRequest, Source::Error> {
        source.page()
    }
}

impl EncodeParameters for PageRequest {
    fn encode(&self, pairs: &mut Vec<(&'static str, String)>) {
        pairs.push(("pageNo", self.number.to_string()));
        pairs.push(("pageSize", self.size.to_string()));
    }
}
