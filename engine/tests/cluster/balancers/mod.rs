//! Nodes behind a load balancer.
//!
//! - `signals`: the probe, the steps of a stop, and SIGHUP, without a balancer
//! - `shipped_files`: what the configurations for HAProxy and nginx promise
//! - `thorough`: rolling restarts and kills under load; `buyers`: this load
//! - `balancer`: a cluster behind a real balancer

mod balancer;
mod buyers;
mod shipped_files;
mod signals;
mod thorough;
