//! Permission checks for resources that are only known once the request is being handled.

use std::sync::Arc;

use super::unauthorized_requests::UnauthorizedRequest;
use super::{Access, AccessDenied, AccessRequirement};
use crate::base::caller::Caller;
use domain::access::{Action, Kind, Resource, VisibilityFilter};
use domain::model::NamespaceId;
use engine::error::Result;

impl Access {
    /// Checks a permission. Everything is allowed while the request's API area requires no authentication.
    ///
    /// # Errors
    /// The caller does not have the permission.
    pub(crate) fn check_caller_permission(
        &self,
        caller: &Caller,
        needs: &AccessRequirement<'_>,
    ) -> Result<()> {
        if self.requires_auth(caller.area) {
            self.check_permission(&caller.identity, needs)?;
            // The state machine verifies a write against the access control revision at which its request was
            // admitted, so the permission must exist in that revision too.
            if let Some(admitted) = &caller.authorization
                && admitted.directory.revision() != self.state.access_revision()
            {
                self.check_permission_in_user_directory(|| &admitted.directory, &caller.identity, needs)?;
            }
        } else if caller.request_info.is_some() {
            self.record_unenforced_denial(caller, self.check_permission(&caller.identity, needs).err());
        }
        Ok(())
    }

    /// Records a request that would be rejected if logins were required.
    fn record_unenforced_denial(&self, caller: &Caller, denied: Option<AccessDenied>) {
        if let Some((request, denied)) = unauthorized_request(caller).zip(denied) {
            self.unauthorized_requests.record_served(&request, denied);
        }
    }
}

/// A caller bundled with its permission checks, for work that continues after the request.
#[derive(Clone, Debug)]
pub struct CallerPermissions {
    pub(super) access: Arc<Access>,
    pub(super) caller: Caller,
}

impl CallerPermissions {
    pub(crate) fn caller(&self) -> &Caller {
        &self.caller
    }

    /// The permissions of `caller`.
    pub fn new(access: &Arc<Access>, caller: Caller) -> CallerPermissions {
        CallerPermissions {
            access: Arc::clone(access),
            caller,
        }
    }

    /// Checks the permission for a resource.
    ///
    /// # Errors
    /// The caller does not have the permission.
    pub fn check_permission(&self, resource: &Resource<'_>, action: Action) -> Result<()> {
        self.access
            .check_caller_permission(&self.caller, &AccessRequirement::Resource(*resource, action))
    }

    /// Checks the permissions for a request that covers many resources. The calling code must omit those that are not
    /// permitted.
    ///
    /// # Errors
    /// None of the resources is permitted.
    pub fn check_any_permitted<'r>(
        &self,
        resources: impl Iterator<Item = Resource<'r>>,
        action: Action,
    ) -> Result<()> {
        let mut is_some_permitted = false;
        let mut rejected = None;
        for resource in resources {
            match self.check_permission(&resource, action) {
                Ok(()) => is_some_permitted = true,
                Err(error) => rejected = Some(error),
            }
        }
        match rejected {
            Some(error) if !is_some_permitted => return Err(error),
            Some(_) => self.record_rejected(AccessDenied::NotAllowed),
            None => {}
        }
        Ok(())
    }

    /// Checks the permission for an operation that affects all namespaces.
    ///
    /// # Errors
    /// The caller does not have the permission.
    pub fn require_administrator(&self) -> Result<()> {
        self.access
            .check_caller_permission(&self.caller, &AccessRequirement::Administrator)
    }

    /// Returns a filter for the resources that the caller may list, in one namespace or in all.
    ///
    /// # Errors
    /// The caller may read nothing in that scope.
    pub fn visibility_filter(&self, kind: Kind, namespace: Option<&NamespaceId>) -> Result<VisibilityFilter> {
        let CallerPermissions { access, caller } = self;
        let find = || access.visibility_filter(&caller.identity, kind, namespace.map(NamespaceId::as_str));
        if access.requires_auth(caller.area) {
            return Ok(find()?);
        }
        if caller.request_info.is_some() {
            access.record_unenforced_denial(caller, find().err());
        }
        Ok(VisibilityFilter::allow_all())
    }

    /// Whether the caller may read any config, service or entry of the AI registry in a namespace.
    pub fn can_read_namespace(&self, namespace: &NamespaceId) -> bool {
        let kinds = [Kind::Config, Kind::Naming, Kind::Ai, Kind::Secret];
        kinds
            .into_iter()
            .any(|kind| self.visibility_filter(kind, Some(namespace)).is_ok())
    }

    /// Like [`CallerPermissions::visibility_filter`] for all namespaces, but returns a deny-all filter instead of an
    /// error if the caller may read nothing.
    pub fn visibility_filter_or_empty(&self, kind: Kind) -> VisibilityFilter {
        self.visibility_filter(kind, None)
            .unwrap_or_else(|_denied| VisibilityFilter::deny_all())
    }

    /// Records that the request, or a part of it, was rejected.
    pub fn record_rejected(&self, denied: AccessDenied) {
        if let Some(request) = unauthorized_request(&self.caller) {
            self.access
                .unauthorized_requests
                .record_rejected(&request, denied);
        }
    }
}

fn unauthorized_request(caller: &Caller) -> Option<UnauthorizedRequest<'_>> {
    let asked = caller.request_info.as_ref()?;
    Some(UnauthorizedRequest {
        from: caller.address?,
        client: &asked.client,
        application: &asked.application,
        user: caller.user(),
        operation: (asked.method, &asked.request),
    })
}
