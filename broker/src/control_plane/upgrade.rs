//! What an upgrade from version 0.1.0 needs. After a crash, a broker of that version compares its logs with the other replicas, and
//! may leave the ELR until one confirms them.

pub(crate) mod comparison;
pub(crate) mod suspensions;
