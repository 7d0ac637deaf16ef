//! Tiered storage: the object layout, the object store and the block cache.
