//! A dry run of an import from Redis lists each change, and predicts the real run.

use serde_json::json;

use super::fixture::{KEYS, MovingShop, import_line};
use crate::dry_runs::{ROUNDS, RandomRound, forget_buyers};
use crate::shop::TestShop;

const STOCK: &str = "--stock-key stock:{product} --no-buyers";

fn forgetful_shop(names: &[String]) -> MovingShop {
    let sluice = TestShop::start_forgetful();
    forget_buyers(&sluice, names);
    MovingShop::beside(sluice)
}

mod thorough {
    use super::*;

    #[test]
    #[ignore = "needs Redis"]
    fn a_dry_run_predicts_the_real_run_in_random_ledgers() {
        let (shop, mut done) = (forgetful_shop(&RandomRound::forgotten_names()), 0);
        let import = import_line(&format!("{} {STOCK} --id second", shop.redis.address));
        for seed in 0..ROUNDS {
            let mut round = RandomRound::prepare(&shop.sluice, seed, true);
            let keys = round.names.iter().map(|it| format!(" stock:{it} {}", round.random.u8(..4)));
            shop.redis.run(&format!("FLUSHALL; MSET{}", String::from_iter(keys)));
            done += u64::from(round.compare(&shop.sluice, &format!("sluice {import}")));
        }
        assert!((ROUNDS / 8..ROUNDS * 4 / 5).contains(&done), "{done} imports are done");
    }

    #[test]
    #[ignore = "needs Redis"]
    fn a_product_that_was_sold_in_sluice_is_checked_and_shown_before_any_change() {
        let shop = forgetful_shop(&["OLD".to_owned()]);
        shop.redis.run("MSET stock:NEW 5 stock:OLD 5; SADD buyers:NEW ada");
        for dry_run in ["--dry-run", ""] {
            let error =
                shop.import(&format!("{KEYS} --per-user-limit 1 --id 2 {dry_run}"), 2, "usage");
            assert!(
                error["message"].as_str().unwrap().contains("\"OLD\" was sold without a limit")
            );
        }
        shop.sluice.expect("sluice product show NEW", 1, "unknown_product");
        let plan = shop.import(&format!("{STOCK} --id 2 --dry-run"), 2, "doubtful");
        let old = &plan["actions"][1];
        assert_eq!(json!([old["free_before"], old["free"], old["may_be_sold"]]), json!([0, 5, 1]));
        assert_eq!(
            shop.import(&format!("{STOCK} --id 2 --accept sold"), 0, "done")["may_be_sold"],
            1
        );

        shop.redis.fill(1100, "'SET','stock:P'..i,1");
        let plan = shop.import(&format!("{STOCK} --id 2 --dry-run"), 0, "dry_run");
        assert_eq!(
            json!([plan["actions"].as_array().unwrap().len(), plan["actions_omitted"]]),
            json!([1100, 2])
        );
    }
}
