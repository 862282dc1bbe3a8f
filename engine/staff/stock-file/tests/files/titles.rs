//! The titles of products.

use crate::{file_notes, sample, try_read};

fn titles(bytes: impl AsRef<[u8]>, flags: &str) -> Vec<String> {
    let file = try_read(bytes, &format!("titles=;{flags}")).unwrap();
    file.products.into_iter().map(|row| row.title.unwrap_or_default().into()).collect()
}

#[test]
fn a_variant_has_the_title_of_its_product_and_its_options() {
    assert_eq!(titles(sample("woocommerce.csv"), "")[0], "Cap - S");
    let export = "Handle,Title,Option1 Value,Variant SKU,Variant Inventory Qty\n\
        shoe,Runner,42,A,1\nshoe,,43,B,1\ncap,Cap,Default Title,C,1\nsock,,S,D,1\n";
    assert_eq!(titles(export, ""), ["Runner, 42", "Runner, 43", "Cap", ""]);
}

#[test]
fn any_cell_becomes_one_short_line() {
    let table = format!("sku,stock,Text\nA,1,\"two\r\n lines\"\nB,1,{}\nC,1,\n", "李".repeat(99));
    assert_eq!(titles(&table, "title=text"), ["two lines", &"李".repeat(66), ""]);
    assert_eq!(file_notes(&table, "titles=;title=text"), "");
    assert!(try_read(&table, "titles=;title=other").is_err());
}

#[test]
fn a_location_is_no_title() {
    assert_eq!(titles("sku,name,stock\nW,Berlin,3\nW,Paris,4\n", "locations=name"), [""]);
}
