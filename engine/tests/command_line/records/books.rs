//! On any day, `sluice reconcile --payments` compares a provider's export with the sales.

use jiff::civil::Date;
use jiff::{Timestamp, ToSpan};
use serde_json::Value;

use super::payments::{hold, settle};
use super::shop::LostShop;

/// What has become of the money at the provider.
#[derive(Clone, Copy, PartialEq)]
enum Money {
    Kept,
    PartlyRefunded,
    Refunded,
    Voided,
    /// The file lacks the payment.
    Absent,
}

/// What the shop has told Sluice.
#[derive(Clone, Copy, PartialEq)]
enum Told {
    Nothing,
    Sold,
    Returned,
    PaidTwice,
}

/// Each pair, with its finding or none.
const CASES: [(Money, Told, &str); 12] = [
    (Money::Kept, Told::Sold, ""),
    (Money::Refunded, Told::Returned, ""),
    (Money::Voided, Told::PaidTwice, ""),
    (Money::Voided, Told::Nothing, ""),
    (Money::Refunded, Told::Nothing, ""),
    (Money::Kept, Told::Nothing, "charge_without_sale"),
    (Money::Absent, Told::Sold, "sale_without_charge"),
    (Money::Voided, Told::Sold, "sale_without_charge"),
    (Money::Refunded, Told::Sold, "still_sold"),
    (Money::PartlyRefunded, Told::Sold, "refund_without_return"),
    (Money::Kept, Told::PaidTwice, "refund_due"),
    (Money::Kept, Told::Returned, "return_without_refund"),
];

struct Provider {
    header: &'static str,
    id: fn(usize) -> String,
    /// The rows of a payment with this id and this reference.
    rows: fn(&str, &str, Money, Timestamp) -> String,
}

const STRIPE: Provider = Provider {
    header: "id,Created date (UTC),Amount,Amount Refunded,Currency,Captured,Status,\
             PaymentIntent ID,reference (metadata)",
    id: |nth| format!("pi_3Qx{nth:021}"),
    rows: |id, reference, money, time| {
        let (refunded, status) = match money {
            Money::Refunded => ("1,020.00", "Refunded"),
            Money::PartlyRefunded => ("5.00", "Paid"),
            Money::Voided => ("0.00", "canceled"),
            _ => ("0.00", "Paid"),
        };
        let time = time.strftime("%F %T");
        let captured = money != Money::Voided;
        format!("ch_{id},{time},1020.00,\"{refunded}\",eur,{captured},{status},{id},{reference}\n")
    },
};

const PAYPAL: Provider = Provider {
    header: "\u{feff}\"Date\",\"Time\",\"TimeZone\",\"Type\",\"Status\",\"Gross\",\
             \"Transaction ID\",\"Reference Txn ID\",\"Invoice Number\"",
    id: |nth| format!("7AB{nth:014}"),
    rows: |id, reference, money, time| {
        let time = (time - 8.hours()).strftime("%m/%d/%Y,%T,PST");
        let row = |kind: &str, gross: &str, own: &str, before: &str| {
            format!("{time},{kind},\"{gross}\",{own},{before},{reference}\n")
        };
        let [capture, later] = ["C", "R"].map(|letter| id.replace('A', letter));
        let authorised = row("General Authorization,Completed", "1,020.00", id, "");
        let captured = row("Express Checkout Payment,Completed", "1,020.00", &capture, id);
        let refund = |gross| row("Payment Refund,Completed", gross, &later, &capture);
        match money {
            Money::Refunded => refund("-1,020.00") + &captured + &authorised,
            Money::PartlyRefunded => refund("-5.00") + &captured + &authorised,
            Money::Voided => {
                row("Void of Authorization,Reversed", "0.00", &later, id) + &authorised
            }
            _ => captured + &authorised,
        }
    },
};

const ADYEN: Provider = Provider {
    header: "Merchant Account,Psp Reference,Merchant Reference,Booking Date,TimeZone,Record Type,\
             Main Amount",
    id: |nth| format!("QF{nth:014}"),
    rows: |id, reference, money, time| {
        let time = (time + 1.hour()).strftime("%F %T,CET");
        let last = match money {
            Money::Refunded => "SentForSettle,1020 Settled,1020 SentForRefund,1020 Refunded,1020",
            Money::PartlyRefunded => "SentForSettle,1020 SentForRefund,5 Refunded,5",
            Money::Voided => "Cancelled,1020",
            _ => "SentForSettle,1020 Settled,1020",
        };
        let steps = ["Received,1020", "Authorised,1020"].into_iter().chain(last.split(' '));
        steps.map(|step| format!("Shop,{id},{reference},{time},{step}\n")).collect()
    },
};

/// Tells Sluice its side of a payment, and returns the provider's rows.
fn pay(shop: &LostShop, provider: &Provider, nth: usize, money: Money, told: Told) -> String {
    let reference = hold(shop, &format!("cart-{nth}"));
    let id = (provider.id)(nth);
    let rows_of = |id: &str, money| (provider.rows)(id, &reference, money, Timestamp::now());
    let mut rows = if money == Money::Absent { String::new() } else { rows_of(&id, money) };
    if told == Told::PaidTwice {
        let first = (provider.id)(100 + nth);
        rows += &rows_of(&first, Money::Kept);
        assert_eq!(settle(shop, &reference, &first), "sold");
        assert_eq!(settle(shop, &reference, &id), "refund paid_twice");
    } else if told != Told::Nothing {
        assert_eq!(settle(shop, &reference, &id), "sold");
    }
    if told == Told::Returned {
        shop.ok(&format!("payment return {reference}"));
    }
    rows
}

fn start() -> LostShop {
    let shop = LostShop::start();
    shop.ok("product put PHONE --stock 99");
    shop
}

fn compare(shop: &LostShop, provider: &Provider, rows: &str, flags: &str) -> (i32, Value) {
    shop.write("export.csv", format!("{}\n{rows}", provider.header));
    shop.run(&format!("reconcile --payments export.csv {flags}"))
}

fn finds_each_mistake(provider: &Provider) {
    let shop = start();
    let mut rows = String::new();
    let mut expected = Vec::new();
    for (nth, (money, told, finding)) in CASES.into_iter().enumerate() {
        rows += &pay(&shop, provider, nth, money, told);
        if finding.is_empty() {
            let (exit, output) = compare(&shop, provider, &rows, "--until now");
            assert_eq!((exit, &output["outcome"]), (0, &"agree".into()), "{nth}: {output}");
            assert_eq!(output["kept_charges"], output["kept_orders"], "{nth}: {output}");
        } else {
            expected.push([finding.to_owned(), (provider.id)(nth)]);
        }
    }
    let before = shop.tail();
    let (exit, output) = compare(&shop, provider, &rows, "--until now");
    let findings = output["findings"].as_array().unwrap_or_else(|| panic!("{output}")).iter();
    let found = findings.map(|it| ["finding", "payment"].map(|name| it[name].as_str().unwrap()));
    assert_eq!(Vec::from_iter(found), expected, "{output}");
    assert_eq!(exit, 1);
    assert_eq!(shop.tail(), before);
}

#[test]
fn each_mistake_is_found_in_the_export_of_stripe() {
    finds_each_mistake(&STRIPE);
}

#[test]
fn each_mistake_is_found_in_the_export_of_paypal() {
    finds_each_mistake(&PAYPAL);
}

#[test]
fn each_mistake_is_found_in_the_export_of_adyen() {
    finds_each_mistake(&ADYEN);
}

#[test]
fn only_the_period_of_the_file_and_its_provider_are_compared() {
    let shop = start();
    pay(&shop, &STRIPE, 1, Money::Absent, Told::Sold);
    // The file has whole seconds.
    std::thread::sleep(std::time::Duration::from_millis(1100));
    let rows = pay(&shop, &STRIPE, 2, Money::Kept, Told::Sold);
    pay(&shop, &STRIPE, 3, Money::Absent, Told::Sold);
    pay(&shop, &PAYPAL, 4, Money::Absent, Told::Sold);
    assert_eq!(settle(&shop, &hold(&shop, "gift"), "free:gift"), "sold");

    let (exit, output) = compare(&shop, &STRIPE, &rows, "");
    assert_eq!((exit, &output["after_the_period"]), (0, &1.into()), "{output}");
    let (_, output) = compare(&shop, &STRIPE, &rows, "--until now");
    assert_eq!(output["all_findings"], 1, "{output}");
    assert_eq!(output["sales_of_other_providers"], 1, "{output}");
    let (_, output) = compare(&shop, &STRIPE, &rows, "--since 2020-01-01T00:00Z --until now");
    assert_eq!(output["all_findings"], 2, "{output}");
    assert_eq!(compare(&shop, &STRIPE, "", "").1["error"], "no_period");
}

#[test]
fn a_shop_that_settles_with_the_id_of_paypal_s_order_is_compared_by_its_references() {
    let shop = start();
    let reference = hold(&shop, "ann");
    assert_eq!(settle(&shop, &reference, "5O190127TN364715T"), "sold");
    let rows = |nth| (PAYPAL.rows)(&(PAYPAL.id)(nth), &reference, Money::Kept, Timestamp::now());
    assert_eq!(compare(&shop, &PAYPAL, &rows(1), "").0, 0);
    let (_, twice) = compare(&shop, &PAYPAL, &(rows(1) + &rows(2)), "");
    assert_eq!(twice["findings"][0]["finding"], "charge_without_sale", "{twice}");
    assert_eq!(twice["all_findings"], 1);
}

#[test]
fn a_second_capture_of_one_authorisation_is_found_until_it_is_refunded() {
    let shop = start();
    let once = pay(&shop, &PAYPAL, 1, Money::Kept, Told::Sold);
    let (capture, authorisation) = once.split_at(once.find('\n').unwrap() + 1);
    let again = capture.replace("7CB", "7DB");
    let (_, twice) = compare(&shop, &PAYPAL, &format!("{again}{once}"), "");
    assert_eq!(twice["findings"][0]["finding"], "charged_twice", "{twice}");

    let refund = again.replace("7DB", "7RB").replace("7AB", "7DB");
    let refund = refund.replace("Express Checkout Payment,Completed,\"", "Refund,Completed,\"-");
    let halves = format!("{again}{capture}").replace("1,020.00", "510.00") + authorisation;
    for rows in [format!("{refund}{again}{once}"), halves, once.repeat(2)] {
        let (exit, output) = compare(&shop, &PAYPAL, &rows, "");
        assert_eq!(exit, 0, "{rows}{output}");
    }
}

#[test]
fn an_export_that_lacks_a_column_is_refused_with_its_name() {
    let shop = start();
    for (provider, column, advice) in [
        (STRIPE, "PaymentIntent ID", "`PaymentIntent ID`"),
        (STRIPE, "reference (metadata)", "`reference (metadata)`"),
        (PAYPAL, "Invoice Number", "`Invoice Number`"),
        (PAYPAL, "Reference Txn ID", "`Reference Txn ID`"),
        (ADYEN, "Merchant Reference", "`Merchant Reference`"),
        (ADYEN, "Record Type", "payment accounting report"),
    ] {
        shop.write("export.csv", provider.header.replace(column, "Other"));
        let (exit, text) = shop.shell("sluice reconcile --payments export.csv");
        assert!(exit == 2 && text.contains(advice), "{column}: {text}");
    }
}

#[test]
fn a_date_that_a_spreadsheet_has_shortened_hides_no_sale() {
    let shop = start();
    let first = pay(&shop, &STRIPE, 1, Money::Kept, Told::Sold);
    pay(&shop, &STRIPE, 2, Money::Absent, Told::Sold);
    let rows = first + &pay(&shop, &STRIPE, 3, Money::Kept, Told::Sold);
    let with_dates = |write: &dyn Fn(Date) -> String| {
        let rewrite = |row: &str| {
            let date = &row.split(',').nth(1).unwrap()[..10];
            row.replace(date, &write(date.parse().unwrap())) + "\n"
        };
        compare(&shop, &STRIPE, &rows.lines().map(rewrite).collect::<String>(), "").1
    };
    for form in ["%-m/%-d/%y", "%d/%m/%y", "%d.%m.%y", "%y-%m-%d", "%m/%d/%Y"] {
        let output = with_dates(&|date| date.strftime(form).to_string());
        assert_eq!(output["findings"][0]["payment"], (STRIPE.id)(2), "{form}: {output}");
    }
    assert_eq!(with_dates(&|date| (date + 2.days()).to_string())["error"], "no_period");
}
