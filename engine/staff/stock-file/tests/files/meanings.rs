//! Columns with quotas, limits, deliveries and unshipped units.

use sluice_stock_file::{ColumnMeaning, StockFileError, Supply};

use crate::{assert_refused, assert_unclear, read, try_read};

#[test]
fn each_named_column_has_its_own_meaning() {
    let file = "SKU,Stock,Reserved,Quota,Limit\nA,50,5,10,2\nB,7,,none,";
    let terms = |flags| {
        let file = try_read(file, flags).unwrap();
        (file.meaning, Vec::from_iter(file.products.iter().map(|it| (it.quota, it.limit))))
    };
    let both = vec![(Some(Supply::Units(10)), Some(2)), (Some(Supply::Unlimited), None)];
    assert_eq!(terms("quota=Quota;limit=Limit"), (ColumnMeaning::Quota, both.clone()));
    assert_eq!(terms("count=Stock;quota=Quota;limit=Limit"), (ColumnMeaning::Count, both));
    assert_eq!(read(file, "count=Stock;quota=Quota"), "A=45 B=7");
    assert_eq!(read(file, "delivery=Stock"), "A=50 B=7");
    assert_eq!(read("sku,Shelf,To pack\nA,10,4", "count=Shelf;unshipped=To pack"), "A=6");
    assert_refused(file, "count=Stock;delivery=Quota", "both a count and a delivery");
    assert_refused(file, "count=Quota;quota=Quota", "two meanings");
    assert_refused(file, "quota=Quota;unshipped=Reserved", "only a count");
    assert_refused(file, "count=Stock;unshipped=Packed", "no column \"Packed\"");
}

#[test]
fn a_number_that_fits_only_a_count_is_unclear() {
    assert_unclear("sku,n\nA,\nB,-1\nC,1", "quota=n", &[(2, "missing"), (3, "negative")]);
    assert_unclear("sku,n\nA,unlimited\nB,1", "delivery=n", &[(2, "a number of units")]);
    assert_unclear("sku,n\nA,0\nB,1", "limit=n", &[(2, "at least 1")]);
    assert_unclear("sku,location,n\nA,N,1\nA,S,1", "limit=n;rows=add", &[(3, "also in row 2")]);
    let skipping = try_read("sku,q,l\nA,5,x\nB,6,1", "quota=q;limit=l;unclear=skip").unwrap();
    assert_eq!((skipping.products.len(), skipping.unclear_rows.count()), (1, 1));
}

#[test]
fn a_count_is_only_assumed_where_nothing_says_so() {
    for (header, flags, is_assumed, doubts) in [
        ("sku,Quantity", "", true, 0),
        ("sku,Quantity", "count=Quantity", false, 0),
        ("sku,Stock", "", false, 0),
        ("sku,Available", "", false, 0),
        ("sku,Stock,Quota", "", false, 1),
        ("sku,Stock,Delivery date", "", false, 0),
        ("sku,Quota", "count=Quota", false, 0),
    ] {
        let cells = ",5".repeat(header.matches(',').count());
        let file = try_read(format!("{header}\nA{cells}"), flags).unwrap();
        assert_eq!((file.is_meaning_assumed, file.doubts.len()), (is_assumed, doubts), "{header}");
    }
}

#[test]
fn a_sheet_of_quotas_gets_no_advice_to_count_them() {
    let Err(StockFileError::File(advice)) = try_read("SKU,Quota,Limit\nA,5,1", "") else {
        panic!("it has no counts")
    };
    assert!(advice.contains("`quota_column`") && advice.contains("`limit_column`"), "{advice}");
    assert!(!advice.contains("--count-column"), "{advice}");
}
