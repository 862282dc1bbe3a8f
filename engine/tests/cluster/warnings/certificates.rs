//! The certificate of one node, or its authority, expires soon.

use std::fs;
use std::time::{Duration, UNIX_EPOCH};

use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair};
use sluice_access::role::Role;
use sluice_client::ClientTls;
use sluice_testkit::harness::{ClusterHarness, run, seed};

use super::{OnCall, process, set_flag};

const DAY_SECONDS: u64 = 86_400;

fn parameters(name: &str, expiry_seconds: u64) -> CertificateParams {
    let mut parameters = CertificateParams::new(["127.0.0.1".to_owned()]).unwrap();
    parameters.distinguished_name.push(DnType::CommonName, name);
    parameters.not_after = (UNIX_EPOCH + Duration::from_secs(expiry_seconds)).into();
    parameters
}

mod thorough {
    use super::*;

    #[test]
    fn an_expiring_certificate_or_authority_is_reported_until_it_is_replaced() {
        run(async {
            let (mut harness, mut security) = ClusterHarness::start_secured(seed(), &[]).await;
            let (now, ca_file) =
                (UNIX_EPOCH.elapsed().unwrap().as_secs(), &security.certificates.ca);
            let [file, key_file] = ["3.pem", "3.key"].map(|name| harness.dir.path().join(name));
            let [ca_key, key] = [(); 2].map(|()| KeyPair::generate().unwrap());
            fs::write(&key_file, key.serialize_pem()).unwrap();
            // The file keeps all earlier authorities.
            let issue = |days, ca_days| {
                let mut ca = parameters("second authority", now + ca_days * DAY_SECONDS);
                ca.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
                let all =
                    fs::read_to_string(ca_file).unwrap() + &ca.self_signed(&ca_key).unwrap().pem();
                fs::write(ca_file, all).unwrap();
                let node = parameters("node 3", now + days * DAY_SECONDS);
                fs::write(&file, node.signed_by(&key, &Issuer::new(ca, &ca_key)).unwrap().pem())
                    .unwrap();
            };
            issue(3_u64, 10_u64);
            harness.kill(3);
            set_flag(&mut harness.cluster, 3, "--tls-certificate", file.to_str().unwrap());
            set_flag(&mut harness.cluster, 3, "--tls-key", key_file.to_str().unwrap());
            harness.restart(3).await;
            security.client_tls = ClientTls::from_ca_file(ca_file).unwrap();
            let (operator, cluster) =
                (OnCall::with_role(&security, Role::Observe), &harness.cluster);
            let expiry = |id| {
                operator.metric(process(cluster, id), "sluice_tls_certificate_expiry_time_seconds")
                    as u64
            };
            for (days, next_ca_days) in [(3, 10), (10, 100)] {
                let text = format!("node 3, or of its authority, expires within {days} days");
                operator.expect_warning(cluster, &text).await;
                assert_eq!(expiry(3), now + days * DAY_SECONDS);
                assert!(expiry(1) > now + 300 * DAY_SECONDS, "node 1 has another authority");
                issue(100, next_ca_days);
            }
            operator.expect_all_well(cluster).await;
        });
    }
}
