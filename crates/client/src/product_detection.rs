//! Distinguishes Nacos 1, later Nacos, r-nacos and rnacos. They list and edit instances differently.

use super::{Client, Result, ServerInfo};

/// The server product that the client is connected to.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Product {
    /// Nacos 1.
    Nacos1,
    /// Nacos 2 or later.
    #[default]
    Nacos,
    /// The original r-nacos server.
    RNacos,
    /// This project's server, rnacos.
    Own,
}

impl Product {
    /// Whether the product stores instance changes made by operators separately from the registration of an
    /// instance.
    pub fn has_operator_overrides(self) -> bool {
        matches!(self, Product::Nacos | Product::Own)
    }
}

impl Client {
    /// Detects which product the server is.
    ///
    /// # Errors
    /// The server does not respond.
    pub async fn detect_product(&mut self) -> Result<(Product, ServerInfo)> {
        let info = self.server_info().await?;
        let product = match info.version.split('.').next() {
            Some("0") => Product::Own,
            Some("1") => Product::Nacos1,
            Some("") if self.is_v1_only => Product::RNacos,
            _ => Product::Nacos,
        };
        Ok((product, info))
    }
}
