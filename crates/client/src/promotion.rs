//! The server's plan for a promotion.

use super::releases::{invalid_response, parse_response};
use super::{Attributes, Client, Result};
use domain::api::promotion::{PromotedAttributes, PromotionPlan, PromotionRequest};

impl Client {
    /// Fetches all pages of a plan. `None` if the server does not plan promotions.
    ///
    /// # Errors
    /// The server rejects the request or does not respond.
    pub async fn plan_promotion(&mut self, mut request: PromotionRequest) -> Result<Option<PromotionPlan>> {
        let mut items = Vec::new();
        loop {
            let body = serde_json::to_vec(&request).map_err(|error| invalid_response(&error))?;
            let path = "/v3/admin/rnacos/configs/promotion";
            let Some(response) = self.post_release(path, &body.into()).await? else {
                return Ok(None);
            };
            let page: PromotionPlan = parse_response(response)?;
            items.extend(page.items);
            request.cursor = page.next_cursor;
            if request.cursor.is_none() {
                return Ok(Some(PromotionPlan {
                    items,
                    total: page.total,
                    next_cursor: None,
                    environment_keys: page.environment_keys,
                    warnings: page.warnings,
                }));
            }
        }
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
