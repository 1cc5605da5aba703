//! Code that the rule tests and the model checker share.

pub(crate) mod describe;
pub(crate) mod disk;
pub(crate) mod members;
