//! A short text has no space for a late place in a cart. Such a reference must sell like any other.

use super::*;

/// A shop whose cart has had so many holds.
fn after_holds(holds: u16) -> Shop {
    let mut drop = drop_in(1..1000);
    drop.terms.limit = 1;
    let mut shop = Shop::new().with("shoes", &drop);
    shop.go_to(1);
    for _ in 0..holds {
        shop.cart(ADA, SMALL).unwrap();
        shop.cart(ADA, 0).unwrap_err();
    }
    shop
}

/// What the shop hears in one history, in which each reference goes through its text.
fn history(mut shop: Shop, seed: u64, lacks_place: bool) -> Vec<String> {
    let mut rng = fastrand::Rng::with_seed(seed);
    let mut references = vec![shop.cart(ADA, SMALL).unwrap()];
    let mut hour = 1;
    let mut heard = Vec::new();
    for _ in 0..40 {
        let nth = rng.usize(..references.len());
        let text = references[nth].to_string();
        let reference: Reference = text.parse().unwrap();
        assert_eq!((text.len(), reference.lacks_place()), (32, lacks_place));
        let payment = format!("pay-{nth}");
        heard.push(match rng.u8(..10) {
            0..4 => {
                let held = shop.cart(ADA, [0, SMALL, LARGE][rng.usize(..3)]);
                references.extend(held.ok().filter(|it| !references.contains(it)));
                format!("{:?}", held.map(|it| references.iter().position(|other| *other == it)))
            }
            4 => shop.settle(reference, &payment).to_owned(),
            5 => format!("{:?}", shop.announce(reference, rng.bool())),
            6..9 => format!("{:?}", shop.take_back(reference, &payment, false)),
            _ => {
                hour += rng.u64(..3);
                shop.go_to(hour);
                String::new()
            }
        });
        heard.push(format!("{:?}", shop.held_and_sold()));
    }
    heard
}

#[test]
fn a_cart_with_256_earlier_holds_answers_like_a_new_one() {
    for seed in 0..8 {
        let aged = history(after_holds(256), seed, true);
        assert_eq!(aged, history(after_holds(0), seed, false), "seed {seed}");
    }
}

#[test]
fn a_hold_keeps_its_long_text_when_the_nodes_are_upgraded() {
    let mut shop = Shop::selling(|_| ());
    shop.0.format = 6;
    let long = shop.cart(ADA, SMALL).unwrap();
    shop.0.format = 7;
    let texts = [shop.cart(ADA, SMALL), shop.cart(ADA, LARGE)].map(|it| it.unwrap().to_string());
    assert_eq!((texts[0].len(), texts[1].len()), (44, 32));
    assert_eq!(texts[0], long.to_string());
    assert_eq!(shop.settle(long, "a"), "sold");
}

#[test]
fn the_long_text_that_an_older_client_works_out_buys_the_same_hold() {
    let mut shop = Shop::selling(|_| ());
    let short = shop.cart(ADA, SMALL).unwrap();
    let long = Reference::new(short.cart(), short.sequence(), 1, 1);
    assert_eq!([shop.settle(long, "a"), shop.settle(short, "a")], ["sold"; 2]);
    assert_eq!(shop.take_back(short, "", false), Done);
}
