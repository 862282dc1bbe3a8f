//! The flags that a refusal names, and what the file gives with them.

use sluice_stock_file::StockFileError;

use crate::{assert_left_out, assert_refused, assert_unclear, read, sample, try_read};

fn ways_out(bytes: impl AsRef<[u8]>, flags: &str) -> String {
    match try_read(bytes, flags) {
        Err(StockFileError::Rows(unclear)) => unclear.ways_out.join("\n"),
        other => panic!("{other:?}"),
    }
}

#[test]
fn a_product_with_an_unclear_row_is_left_out_whole() {
    let file = "sku,location,qty\nA,N,1\nB,N,2\nB,N,3\nC,N,4\nC,S,many\n,N,5\n,S,6";
    assert!(ways_out(file, "").starts_with("With --skip-unclear, the import takes 1 product,"));
    assert_eq!(read(file, "unclear=skip"), "A=1");
    let causes: [(&[u32], &str); 5] = [
        (&[3], "row 4 of this product"),
        (&[4], "also in row 3"),
        (&[5], "row 6 of this product"),
        (&[6], "is no count"),
        (&[7, 8], "no SKU"),
    ];
    assert_left_out(&try_read(file, "unclear=skip").unwrap().unclear_rows, &causes);
}

#[test]
fn every_row_that_is_left_out_is_listed() {
    let file = format!("sku,qty\nA,1\n{}", ",1\n".repeat(1500));
    let rows = Vec::from_iter(3..=1502);
    assert_left_out(&try_read(file, "unclear=skip").unwrap().unclear_rows, &[(&rows, "no SKU")]);
}

#[test]
fn a_flag_that_would_import_nothing_is_not_advised() {
    for flags in ["", "unclear=skip", "unclear=name"] {
        assert_eq!(ways_out("sku,stock\nA,1.5\nA,2\n,3", flags), "");
    }
    let file = "ID,Type,SKU,In stock?,Stock\n11,simple,,1,5\n12,simple,,1,0.5";
    let advice = ways_out(file, "unclear=skip");
    assert!(advice.starts_with("With --make-names") && !advice.contains("Handle"), "{advice}");
    assert_eq!(read(file, "unclear=name"), "id:11=5");
}

#[test]
fn a_name_is_made_only_for_a_product_without_a_sku_of_its_own() {
    let file = sample("shopify-without-skus.csv");
    assert!(ways_out(&file, "").contains("--make-names, the import takes 3 products"));
    assert_eq!(read(&file, "unclear=name"), "old-clock/Default Title=1 tin-robot/Red=1 ROBOT-B=2");
    let long = "é".repeat(70);
    let file = format!(
        "Handle,Option1 Value,SKU,Location,Available\n{long},S,X,N,1\n{long},M,X,S,2\n\
        b,S,B,N,3\nb,S,B,S,4"
    );
    let products = try_read(file, "unclear=name").unwrap().products;
    let units = Vec::from_iter(products.iter().map(|row| row.supply.units().unwrap()));
    assert_eq!((units, products[2].product.to_string()), (vec![1, 2, 7], "B".to_owned()));
}

#[test]
fn a_repeated_product_is_named_as_written_with_advice_that_fits() {
    let plain = "\"1013\" is also in row 2: write one row with the right count";
    assert_unclear("sku,stock\n1013,1\n1013,2", "", &[(3, plain)]);
    assert_unclear("sku,shelf,stock\nA,1,1\nA,2,2", "", &[(3, "--location-column")]);
    let Err(StockFileError::Rows(unclear)) = try_read("sku,location,name,qty\nA,N,,1\nA,N,,2", "")
    else {
        panic!("the file is unclear")
    };
    let located =
        "\"A\" is also in row 2 at the location \"N\": write one row with the right count";
    assert_eq!(unclear.rows.first, [(3, located.to_owned())]);
}

#[test]
fn the_rows_of_a_product_are_added_only_if_each_has_its_own_units() {
    let file = "sku,location,day,qty\nA,N,Mon,1\nA,N,Tue,2\nA,N,Wed,4\nB,N,,2\nB,N,,1\nB,S,,1";
    assert!(ways_out(file, "").contains("--add-rows"));
    assert_eq!(read(file, "rows=add"), "A=7 B=4");
    for (rows, cause) in [
        ("A,Mon,5\nA,Tue,-2", "less than 0"),
        ("A,Mon,-2\nA,Tue,5", "less than 0"),
        ("A,Mon,5\nA,Subtotal,5", "their sum"),
        ("A,Mon,5\nA,Tue,unlimited", "is unlimited"),
    ] {
        let file = format!("sku,day,qty\n{rows}");
        assert_unclear(file, "rows=add", &[(3, cause)]);
    }
}

#[test]
fn a_row_that_may_be_the_sum_of_the_others_gets_no_advice_to_add_it() {
    let file = "sku,variation,qty\nA,,7\nA,S,3\nA,L,4\nB,,2";
    let advice = ways_out(file, "");
    assert!(advice.contains("Row 2 has as many units") && !advice.contains("add-rows"), "{advice}");
    assert!(try_read(file, "rows=add").unwrap().doubts[0].text.starts_with("Row 2 has as many"));
}

#[test]
fn a_number_chooses_among_columns_with_one_name() {
    let file = "SKU,Qty,Reserved,SKU,Qty,Reserved\nA,10,1,B,20,2";
    assert_refused(file, "", "`--key-column 'SKU#2'`");
    assert_refused(file, "key=SKU#2", "`--count-column 'Qty#2'`");
    assert_refused(file, "key=SKU#2;count=Qty#3", "\"Qty#3\"");
    assert_eq!(read(file, "key=SKU#2;count=qty#2;ignore=Reserved#1"), "B=18");
    assert_eq!(try_read(file, "key=SKU#1;count=Qty#1").unwrap().count_columns, ["Qty#1"]);
    assert_eq!(read("sku,Qty,Qty,Qty#2\nA,1,2,3", "count=Qty#2"), "A=3");
}
