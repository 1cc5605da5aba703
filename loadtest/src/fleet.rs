//! Changes that concern a whole fleet: a large service is redeployed, or one config goes to every application.

pub mod config_change;
mod probe;
pub mod redeployment;
