//! Publishes versions of prompts and skills.

use http::Method;

use crate::{Context, Failure};

/// A new version of a prompt, or with a file of a skill.
pub(super) struct NewVersion<'a> {
    pub(super) namespace: &'a str,
    pub(super) name: &'a str,
    pub(super) message: &'a str,
    /// Further parameters, such as the template of a prompt.
    pub(super) params: Vec<(&'a str, &'a str)>,
    pub(super) file: Option<&'a [u8]>,
}

impl NewVersion<'_> {
    /// Publishes it, unless the newest version is equal. Returns a sentence about that.
    pub(super) async fn publish(&self, context: &mut Context) -> Result<String, Failure> {
        let (noun, base, parameter, first) = match self.file {
            None => ("prompt", "/prompt", "promptKey", "draft"),
            Some(_) => ("skill", "/skills", "skillName", "upload"),
        };
        let named = [("namespaceId", self.namespace), (parameter, self.name)];
        let more = [("commitMsg", self.message), ("publish", "true")];
        let (path, params) = (
            format!("/v3/admin/ai{base}/{first}"),
            [&named[..], &more, &self.params].concat(),
        );
        let made = match self.file {
            Some(file) => context.client.own_file(&path, &params, file).await?,
            None => context.client.own(Method::POST, &path, &params).await?,
        };
        let version = match made["version"].as_str() {
            Some(version) => version.to_owned(),
            None => {
                self.submit(context, &format!("/v3/admin/ai{base}"), &named)
                    .await?
            }
        };
        let what = format!("version {version} of the {noun} {}", self.name);
        if made["isNew"] != false {
            return Ok(format!("published {what}"));
        }
        let mut said = format!("{what} has this content already");
        if made["status"] == "offline" {
            said.push_str(", and stays offline");
        }
        Ok(said)
    }

    /// Publishes the draft that Nacos and rnacos 0.3 have made of it. Returns its version.
    async fn submit(
        &self,
        context: &mut Context,
        base: &str,
        named: &[(&str, &str)],
    ) -> Result<String, Failure> {
        let client = &mut context.client;
        let submitted = client.own(Method::POST, &format!("{base}/submit"), named).await?;
        let version = submitted.as_str().unwrap_or_default();
        // Servers with a review publish it later. A skill waits for that.
        if self.file.is_none() {
            let params = [named, &[("version", version)]].concat();
            client
                .own(Method::POST, &format!("{base}/publish"), &params)
                .await?;
        }
        if let Some(scope) = self.params.iter().find(|(name, _)| *name == "scope") {
            client
                .own(
                    Method::PUT,
                    &format!("{base}/scope"),
                    &[named, &[*scope]].concat(),
                )
                .await?;
        }
        Ok(version.to_owned())
    }
}
