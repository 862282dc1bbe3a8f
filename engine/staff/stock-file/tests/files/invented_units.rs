//! Numbers in a file that are no units for sale: sums, withheld units, and stock that is switched
//! off.

use crate::{
    assert_left_out, assert_refused, assert_remarks, assert_unclear, file_notes, read, sample,
    try_read,
};

#[test]
fn a_sum_of_locations_is_left_out_as_a_row_and_as_a_column() {
    for sum in ["Total", "GRAND TOTAL:", "All locations", "EU-Total", "Gesamt", "Итого", "库存合计"]
    {
        let file = format!("sku,location,stock\nA,North,5\nA,South,6\nA,{sum},11\n,{sum},11");
        assert_eq!(read(&file, ""), "A=11", "{sum}");
        assert_left_out(&try_read(&file, "").unwrap().other_rows, &[(&[4, 5], sum)]);
        assert_eq!(read(&file, "key=sku;key=location"), "A/North=5 A/South=6");
        let file =
            format!("Handle,Option1 Value,SKU,COO,North,South,{sum},Price\na,M,A,,5,6,11,20");
        assert_eq!(read(&file, ""), "A=11", "{sum}");
        assert!(file_notes(&file, "").contains(sum));
    }
    let file = "sku,location,stock\nA,North,5\nA,Total Wine,7\nA,SoMa Store,1";
    assert_eq!(read(file, ""), "A=6");
    assert_eq!(read(file, "location=North;location=Total Wine"), "A=12");
}

#[test]
fn a_sum_in_place_of_a_product_is_unclear() {
    for sum in ["Subtotal", "Shoes Total", "Summe Schuhe", "Total général", "合計", "Razem:"] {
        assert_unclear(format!("sku,stock\nA,5\nB,6\n{sum},11"), "", &[(4, "sum of other rows")]);
    }
    assert_eq!(read("sku,stock\nTOTAL-90,5\nSU-M,6", ""), "TOTAL-90=5 SU-M=6");
    let file = "sku,size,stock\nA,S,5\nA,Total,5";
    assert_unclear(file, "key=sku;key=size", &[(3, "sum of other rows")]);
    assert_unclear("sku,location,stock\nA,North,5\nA,,5", "", &[(3, "no location in row 3")]);
}

#[test]
fn a_sum_with_an_unknown_name_is_found_by_its_numbers() {
    let one = "sku,location,stock\nA,North,5\nA,South,6\nA,Samtals,11";
    assert!(file_notes(one, "").contains("`--location Samtals`"));
    let two = format!("{one}\nB,North,2\nB,Samtals,2");
    assert_refused(&two, "", "`--location Samtals`");
    assert_eq!(read(&two, "location=Samtals"), "A=11 B=2");
    assert_eq!(read(&two, "location=North;location=South;location=Samtals"), "A=22 B=4");
    assert_eq!(read(format!("{one}\nB,North,2\nB,Samtals,3"), ""), "A=22 B=5");
    assert!(file_notes("sku,stock\nA,5\nB,6\nSamtals,11", "").contains("\"Samtals\" in row 4"));
}

#[test]
fn withheld_units_are_subtracted_once() {
    for header in [
        "On hand,Committed",
        "stock,reserved",
        "Qty on hand,Allocated Qty",
        "qty,min_qty",
        "qty,out_of_stock_qty",
        "stock,Safety stock",
        "On hand,Unavailable",
        "库存,锁定库存",
    ] {
        let (file, column) =
            (format!("SKU,{header}\nA,10,4\nB,1,4\nC,2,"), header.split(',').nth(1));
        assert_eq!(read(&file, ""), "A=6 B=0 C=2", "{header}");
        assert!(file_notes(&file, "").contains(&format!("{:?} is subtracted", column.unwrap())));
        assert_eq!(read(&file, &format!("ignore={}", column.unwrap())), "A=10 B=1 C=2");
    }
    assert_eq!(read("Art,Bestand,Reserviert\nA,10,4", "key=Art;count=Bestand"), "A=6");
    let shopify = "Handle,Option1 Value,SKU,COO,Incoming,Committed,On hand\na,M,A,,9,4,10";
    assert_eq!(read(shopify, ""), "A=6");
    let file = "SKU,On hand,Committed,Incoming,Available\nA,10,4,9,6";
    assert_eq!(read(file, ""), "A=6");
    assert!(file_notes(file, "count=On hand").contains("\"Committed\" is not subtracted"));
    assert_refused("sku,stock,Sellable qty\nA,10,6", "", "--count-column");
    assert_refused(file, "ignore=Reserved", "correct --ignore-column");
    let file = "sku,stock,reserved\nA,10,yes\nB,10,-4";
    assert_unclear(file, "", &[(2, "--ignore-column reserved"), (3, "--ignore-column reserved")]);
}

#[test]
fn the_threshold_of_magento_applies_unless_a_setting_overrides_it() {
    let file = "sku,qty,is_in_stock,out_of_stock_qty,use_config_min_qty\n\
        A,10.0000,1,4.0000,0\nB,10,1,4,1\nC,10,1,-5,0";
    assert_eq!(read(file, ""), "A=6 B=10 C=10");
}

#[test]
fn stock_that_is_switched_off_or_not_for_sale_does_not_count() {
    let file = "source_id,sku,status,quantity\n1,A,1,5\n2,A,0,7";
    for flags in ["", "locations=source_id"] {
        assert_eq!(read(file, flags), "A=5");
    }
    for (header, [on, off]) in [
        ("status", ["1", "0"]),
        ("Status", ["Available", "Reserved"]),
        ("stock_status", ["instock", "outofstock"]),
        ("enabled", ["TRUE", "FALSE"]),
        ("sold_out", ["no", "yes"]),
    ] {
        let file = format!("source,sku,{header},quantity\n1,A,{on},5\n2,A,{off},7");
        assert_eq!(read(&file, "locations=source"), "A=5", "{header}");
        assert_remarks(&try_read(&file, "locations=source").unwrap().notes, &[(3, off)]);
        assert_eq!(read(&file, &format!("locations=source;ignore={header}")), "A=12");
    }
    assert_eq!(read("sku,location,qty\nA,North,5\nA,In transit,7\nA,Damaged,1", ""), "A=5");
}

#[test]
fn a_parent_is_not_counted_beside_its_variants() {
    for file in [
        "sku,parent_sku,stock\nTEE-S,TEE,5\nTEE,,11\nTEE-M,TEE,6",
        "id,sku,parent_id,stock\n2,TEE-S,1,5\n1,TEE,0,11\n3,TEE-M,1,6",
        "sku,type,qty\nTEE-S,simple,5\nTEE,Configurable Product,11\nTEE-M,simple,6",
        "Type,SKU,In stock?,Stock,Parent\nvariation,TEE-S,1,5,TEE\nvariable,TEE,1,11,\n\
            variation,TEE-M,1,6,TEE",
    ] {
        assert_eq!(read(file, ""), "TEE-S=5 TEE-M=6", "{file}");
        assert_left_out(&try_read(file, "").unwrap().other_rows, &[(&[3], "parent")]);
    }
}

#[test]
fn ordered_and_damaged_units_are_found_in_compound_words() {
    assert_eq!(read(sample("warehouse-gbk.csv"), ""), "A=7");
    for file in [
        "货号,库存,订单占用数量,锁定时间\nA,10,3,99",
        "貨號,庫存,可銷售數量\nA,10,7",
        "货号,库存,不可售库存,可售天数\nA,10,3,99",
        "品番,在庫数,引当可能数\nA,10,7",
        "货号,仓库名称,可用量\nA,上海仓,7\nA,上海次品仓,2",
        "sku,location,available\nA,Leeds,7\nA,Leeds (damaged),2",
    ] {
        assert_eq!(read(file, ""), "A=7", "{file}");
    }
    // The last column is 锁定 in GBK.
    assert_eq!(read(b"sku,qty,\xCB\xF8\xB6\xA8\nA,10,3", ""), "A=7");
}

#[test]
fn unknown_columns_that_add_up_to_the_counts_are_named() {
    let file = "sku,qty,size,varattu,vapaa\nA,10,7,3,7\nB,4,9,,4";
    assert!(file_notes(file, "").contains("sum of the columns \"varattu\" and \"vapaa\""));
    assert!(!file_notes(format!("{file}\nC,5,1,1,1"), "").contains("sum of"));
}
