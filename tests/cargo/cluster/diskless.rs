//! Diskless topics: followers get new records through the object store. A test that cites a report of another project has the
//! circumstances of that failure.

mod faults;
mod replication;
mod support;
mod sweeper;
