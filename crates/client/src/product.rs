//! Tells Nacos 1, later Nacos, r-nacos and rnacos apart. They list and edit instances differently.

use super::{Client, Result};

/// A kind of registry.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Product {
    /// Nacos 1.
    Nacos1,
    /// Nacos 2 or later.
    #[default]
    Nacos,
    /// r-nacos.
    RNacos,
    /// This server.
    Own,
}

impl Product {
    /// Whether it keeps what an operator edits apart from the registration of an instance.
    pub fn keeps_edits(self) -> bool {
        matches!(self, Product::Nacos | Product::Own)
    }
}

impl Client {
    /// Asks the server which kind it is.
    ///
    /// # Errors
    /// No answer.
    pub async fn product(&mut self) -> Result<Product> {
        let version = self.server_version().await?;
        Ok(match version.split('.').next() {
            Some("0") => Product::Own,
            Some("1") => Product::Nacos1,
            Some("") if self.is_old => Product::RNacos,
            _ => Product::Nacos,
        })
    }
}
