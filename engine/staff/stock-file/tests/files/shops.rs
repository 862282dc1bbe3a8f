//! The exports of Shopify, WooCommerce, Magento, Etsy and Wix.

use crate::{
    assert_left_out, assert_refused, assert_remarks, assert_unclear, file_notes, read, sample,
    try_read,
};

#[test]
fn shopify_counts_what_is_available_at_all_locations_or_at_one() {
    let file = sample("shopify.csv");
    assert_eq!(read(&file, ""), "TRAIL-42=14 TRAIL-43=0 SCARF 60\" RED=6");
    assert_remarks(&try_read(&file, "").unwrap().notes, &[(4, "negative")]);
    assert_eq!(read(&file, "location=south store"), "TRAIL-42=4 TRAIL-43=0");
    assert_eq!(read(&file, "count=On hand"), "TRAIL-42=16 TRAIL-43=2 SCARF 60\" RED=6");
    assert_refused(&file, "location=West", "\"North store\", \"South store\"");
}

#[test]
fn shopify_without_skus_needs_other_columns_as_the_key() {
    let file = sample("shopify-without-skus.csv");
    assert_unclear(&file, "", &[(2, "no SKU"), (3, "no SKU")]);
    let products = "old-clock/Default Title=1 tin-robot/Red=1 tin-robot/Blue=2";
    assert_eq!(read(&file, "key=Handle;key=Option1 Value"), products);
    assert_eq!(read(&file, "key=Handle;key=Option1 Value;key=Option2 Value"), products);
}

#[test]
fn shopify_may_have_a_column_for_each_location() {
    let file = "Handle,Title,Option1 Name,Option1 Value,SKU,HS Code,COO,\"1 Main St, Leeds\",Stock\n\
        a,A,Size,M,A-M,,,3,not stocked\na,,,L,A-L,,,2,4\n";
    assert_eq!(read(file, ""), "A-M=3 A-L=6");
    assert_eq!(read(file, "location=1 Main St, Leeds"), "A-M=3 A-L=2");
}

#[test]
fn an_edit_that_shopify_has_not_seen_is_unclear() {
    let file = "Handle,Option1 Value,SKU,COO,Location,Bin name,Committed (not editable),\
        Available (not editable),On hand (current),On hand (new)\na,M,A-M,,North,,2,3,5,";
    assert_eq!(read(file, ""), "A-M=3");
    assert_eq!(read(format!("{file}5"), ""), "A-M=3");
    assert_unclear(format!("{file}9"), "", &[(2, "was edited")]);
    assert_eq!(read(format!("{file}9"), "count=On hand (new)"), "A-M=9");
}

#[test]
fn the_products_of_shopify_have_pictures_and_untracked_variants() {
    let rows = "a,\"<p>1,\n2</p>\",M,'0042,shopify,4\na,,,,,\nb,,Default Title,GIFT,,0\n";
    for header in [
        "Handle,Body (HTML),Option1 Value,Variant SKU,Variant Inventory Tracker,Variant Inventory Qty",
        "URL handle,Description,Option1 value,SKU,Inventory tracker,Inventory quantity",
    ] {
        assert_eq!(read(format!("{header}\n{rows}"), ""), "0042=4 GIFT=unlimited");
        let untracked = try_read(format!("{header}\nc,,M,C,,7"), "").unwrap();
        assert_eq!(untracked.products[0].supply.units(), Some(7));
        assert_remarks(&untracked.notes, &[(2, "does not track")]);
    }
    assert_refused("Handle,Option1 Value,Variant SKU\na,M,A", "", "export the inventory");
}

#[test]
fn woocommerce_has_unlimited_products_and_parents() {
    let products = "cap-s=9 cap-l=0 ebook=unlimited poster=0 vinyl=300";
    assert_eq!(read(sample("woocommerce.csv"), ""), products);
}

#[test]
fn a_variation_that_shares_the_stock_of_its_parent_is_not_unlimited() {
    let header = "ID,Type,SKU,In stock?,Stock,Parent\n";
    let rows = "2,variation,tee-s,1,,tee\n3,variation,,1,parent,id:1\n1,variable,tee,1,30,\n\
        4,variable,pdf,1,,\n5,variation,pdf-de,1,,pdf\n6,grouped,set,1,,\n7,simple,late,backorder,,";
    let file = format!("{header}{rows}");
    assert_eq!(read(&file, ""), "tee=30 pdf-de=unlimited late=0");
    let result = try_read(&file, "").unwrap();
    assert_remarks(&result.notes, &[(6, "unlimited")]);
    assert_left_out(
        &result.other_rows,
        &[(&[5, 7], "parent"), (&[2], "\"tee\""), (&[3], "\"id:1\"")],
    );
    assert_unclear(format!("{header}2,variation,tee-s,1,,tee"), "", &[(2, "export the parent")]);
    assert_unclear(format!("{header}2,simple,cut,1"), "", &[(2, "ends before its count")]);
}

#[test]
fn magento_adds_the_sources_that_are_in_stock() {
    let file = sample("magento.csv");
    assert_eq!(read(&file, ""), "LAMP-1=20 LAMP-2=0 LAMP-3=0");
    assert_remarks(&try_read(&file, "").unwrap().notes, &[(4, "out of stock")]);
    assert_eq!(read(&file, "location=west"), "LAMP-1=15");
}

#[test]
fn the_products_of_magento_have_store_views_and_composed_products() {
    let file = "sku,store_view_code,product_type,qty,is_in_stock,manage_stock,use_config_manage_stock\n\
        A,,simple,100.0000,1,0,1\nA,de,simple,,,,\nB,,configurable,0.0000,1,1,1\n\
        C,,virtual,0.0000,0,0,0\nD,,simple,8.0000,0,1,1\n";
    assert_eq!(read(file, ""), "A=100 C=unlimited D=0");
}

#[test]
fn magento_1_repeats_a_product_for_its_details_and_stores() {
    let file = "sku,_store,_attribute_set,_type,qty,is_in_stock\nA,,Default,simple,5.0000,1\n\
        ,de,,,,\nA,,,,,\nB,,Default,configurable,9.0000,1\n,,,,,x\n";
    assert_eq!(read(file, ""), "A=5");
    let file = "store,sku,qty,is_in_stock\nadmin,A,5,1\nde,A,5,1\nfr,A,,\n";
    assert_eq!(read(file, ""), "A=5");
    assert_eq!(read(file, "locations=store"), "A=5");
}

#[test]
fn the_locations_of_shopify_may_have_any_name_and_no_columns_for_customs() {
    let file = "Handle,Option1 Value,Option2 Value,Option3 Value,SKU,Warehouse,Shop\na,M,,,A,3,4";
    assert_eq!(read(file, ""), "A=7");
}

#[test]
fn woocommerce_is_read_in_any_language() {
    let file = "ID,Typ,Artikelnummer,Vorrätig?,Lager,Übergeordnetes Produkt\n\
        1,variable,tee,1,,\n2,variation,tee-s,1,4,tee\n3,simple,mug,0,7,";
    assert_eq!(read(file, ""), "tee-s=4 mug=0");
    // No word of this header is known, only the places.
    let (texts, details) = (",x".repeat(10), ",x".repeat(10));
    let header = format!(
        "Tunnus,Tyyppi,Koodi{texts},Saatavilla?,Saldo,Raja,Jälki?,Yksin?,\
        Paino (kg),Pituus (cm),Leveys (cm),Korkeus (cm){details},Emo"
    );
    let (before, after) = (",".repeat(10), ",".repeat(17));
    let rows = format!(
        "1,variable,tee{before},1,30{after},\n2,variation,tee-s{before},1,{after},tee\n\
        3,simple,mug{before},0,7{after},"
    );
    assert_eq!(read(format!("{header}\n{rows}"), ""), "tee=30 mug=0");
}

#[test]
fn the_quantity_of_a_listing_of_etsy_is_not_given_to_each_of_its_skus() {
    let header = |[title, quantity, image, sku]: [&str; 4]| {
        let images: String = (1..=10).map(|nth| format!("{image}{nth},")).collect();
        format!("{title},D,P,C,{quantity},T,M,{images}T 1,N 1,V 1,T 2,N 2,V 2,{sku}")
    };
    let gap = ",".repeat(19);
    let rows = format!("Mug,,9,EUR,3{gap}MUG\nDress,,9,EUR,8{gap}\"D-S,D-M\"\nVase,,9,EUR,1{gap}");
    for names in [["TITLE", "QUANTITY", "IMAGE", "SKU"], ["TITEL", "STÜCKZAHL", "BILD", "EINHEIT"]]
    {
        let file = format!("{}\n{rows}", header(names));
        assert_unclear(&file, "", &[(3, "several SKUs"), (4, "no SKU")]);
        assert_eq!(read(&file, "unclear=skip"), "MUG=3");
        assert_eq!(read(&file, "unclear=name"), "MUG=3 Dress=8 Vase=1");
    }
    assert_eq!(read("TITLE,CURRENCY_CODE,QUANTITY\nMug,EUR,3", "unclear=name"), "Mug=3");
    assert!(file_notes("sku,quantity\n\"D-S,D-M\",8", "").contains("is one product"));
}

#[test]
fn wix_has_parents_pictures_and_words_for_counts() {
    let old = "handleId,fieldType,sku,inventory,productOptionDescription1\n\
        p1,Product,TEE,9,S;M\np1,Variant,TEE-S,4,S\np1,Variant,TEE-M,5,M\n\
        p2,Product,PDF,InStock,\np3,Product,MUG,OutOfStock,";
    let new = "handle,fieldType,sku,inventory,productOptionChoices1\n\
        p1,VARIANT,TEE-S,4,S\np1,VARIANT,TEE-M,5,M\np1,PRODUCT,,IN_STOCK,S;M\np1,MEDIA,,,\n\
        p2,PRODUCT,PDF,IN_STOCK,\np3,PRODUCT,MUG,OUT_OF_STOCK,";
    for file in [old, new] {
        assert_eq!(read(file, ""), "TEE-S=4 TEE-M=5 PDF=unlimited MUG=0");
        let file = file.replace("TEE-S", "TEE-M").replace("PDF", "");
        assert_eq!(read(file, "unclear=name"), "p1/S=4 p1/M=5 p2=unlimited MUG=0");
    }
    assert_unclear(old.replace(",5,", ",InStock,"), "", &[(4, "has no count")]);
}

#[test]
fn a_description_does_not_move_another_value_into_the_count() {
    let header = "sku,description,weight,qty,is_in_stock,related_skus,upsell_skus";
    assert_eq!(read(format!("{header}\nA,\"a, \\\"b\\\" c, d\",9,1,1,,"), ""), "A=1");
    assert_unclear(format!("{header}\nA,a, b,9,1,1,,"), "", &[(2, "more cells than the header")]);
}

#[test]
fn bigcommerce_counts_a_product_or_the_variants_below_it() {
    let kites = "Item Type,Product ID,Product Name,Product Code/SKU,Current Stock Level\n\
        Product,71,Kite,KITE,7\n  SKU,901,Red,KITE-R,3\n  SKU,902,Blue,KITE-B,4\n\
        Rule,5,Blue,KITE-B,\nProduct,72,Line,LINE,2\n";
    for flags in ["", "count=Current Stock Level"] {
        assert_eq!(read(kites, flags), "KITE-R=3 KITE-B=4 LINE=2");
    }
    assert_eq!(read(kites, "key=Product ID"), "901=3 902=4 72=2");
    let tracked = "Item,SKU,Inventory Tracking,Current Stock\nProduct,A,product,7\nVariant,A1,,0\n\
        Image,,,\nProduct,,variant,9\nVariant,B1,,2\nProduct,C,none,0\n";
    assert_eq!(read(tracked, ""), "A=7 B1=2 C=unlimited");
}

#[test]
fn the_columns_of_several_stores_are_added_up() {
    let header = "SKU,Sellable,Current Quantity North,Current Quantity South";
    let square = format!("{header}\nKITE-R,,3,5\nKITE-B,Y,,4\nCLOTH,N,1,2\n");
    assert_eq!(read(&square, ""), "KITE-R=8 KITE-B=4 CLOTH=0");
    assert_eq!(read(&square, "location=Current Quantity North"), "KITE-R=3 KITE-B=0 CLOTH=0");
    let unclear = format!("{header}\nA,1,3,5\nB,,,\n");
    assert_unclear(unclear, "", &[(2, "--count-column"), (3, "is missing")]);

    let both = "count=North;count=South;count=north";
    assert_eq!(read("SKU,North,South,Active\nA,3,5,yes\nB,1,2,no\n", both), "A=8 B=0");
    assert_refused("SKU,North\nA,3\n", both, "no header has a column for counts");
    assert_refused("SKU,North,South,Reserved\nA,3,5,4\n", both, "cannot apply to several");
}
