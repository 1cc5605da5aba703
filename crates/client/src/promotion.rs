//! The server's plans for promotions and restores.

use serde::Serialize;

use super::releases::{invalid_response, parse_response};
use super::{Attributes, Client, ClientError, Result};
use domain::api::promotion::{
    PromotedAttributes, PromotionItem, PromotionPlan, PromotionRequest, RestoreRequest, RestoredConfig,
};

/// Maximum number of configs in one request for the plan of a restore.
const RESTORED_CONFIGS_MAX: usize = 1_000;
/// Size of the contents, in bytes, at which no more configs are added to such a request.
const RESTORED_CONTENT_BYTES: usize = 4 << 20;

impl Client {
    /// Fetches all pages of a plan. `None` if the server does not plan promotions.
    ///
    /// # Errors
    /// The server rejects the request or does not respond.
    pub async fn plan_promotion(&mut self, mut request: PromotionRequest) -> Result<Option<PromotionPlan>> {
        let mut plan = PromotionPlan::default();
        loop {
            let Some(page) = self
                .fetch_page("/v3/admin/rnacos/configs/promotion", &request)
                .await?
            else {
                return Ok(None);
            };
            plan.total = page.total;
            plan.environment_keys = page.environment_keys;
            plan.items.extend(page.items);
            plan.entries.extend(page.entries);
            for warning in page.warnings {
                if !plan.warnings.contains(&warning) {
                    plan.warnings.push(warning);
                }
            }
            request.cursor = page.next_cursor;
            if request.cursor.is_none() {
                return Ok(Some(plan));
            }
        }
    }

    /// Fetches one item for each of `configs`, with the options of `request`. `None` if the server does not plan
    /// restores.
    ///
    /// # Errors
    /// The server rejects the request or does not respond.
    pub async fn plan_restore(
        &mut self,
        mut request: RestoreRequest,
        configs: &[RestoredConfig],
    ) -> Result<Option<Vec<PromotionItem>>> {
        let mut items = Vec::new();
        loop {
            let mut bytes = 0;
            let remaining = configs.iter().skip(items.len()).take(RESTORED_CONFIGS_MAX);
            let batch = remaining.take_while(|config| {
                let has_space = bytes < RESTORED_CONTENT_BYTES;
                bytes += config.content.len();
                has_space
            });
            request.configs = batch.cloned().collect();

            let Some(page) = self
                .fetch_page("/v3/admin/rnacos/configs/restore", &request)
                .await?
            else {
                return Ok(None);
            };
            if page.items.is_empty() && !request.configs.is_empty() {
                return Err(ClientError::Refused("the server's plan has no configs".into()));
            }
            items.extend(page.items);
            if items.len() >= configs.len() {
                return Ok(Some(items));
            }
        }
    }

    async fn fetch_page(
        &mut self,
        path: &str,
        request: &(impl Serialize + Sync),
    ) -> Result<Option<PromotionPlan>> {
        let body = serde_json::to_vec(request).map_err(|error| invalid_response(&error))?;
        let response = self.post_release(path, &body.into()).await?;
        response.map(parse_response).transpose()
    }
}

impl From<PromotedAttributes> for Attributes {
    fn from(attributes: PromotedAttributes) -> Attributes {
        Attributes {
            kind: attributes.r#type,
            description: attributes.desc.unwrap_or_default(),
            app: attributes.app_name,
            tags: attributes.config_tags,
            purpose: attributes.r#use.unwrap_or_default(),
            effect: attributes.effect.unwrap_or_default(),
            schema: attributes.schema.unwrap_or_default(),
            encrypted_data_key: Some(attributes.encrypted_data_key),
            secret_versions: attributes.secret_versions,
        }
    }
}
