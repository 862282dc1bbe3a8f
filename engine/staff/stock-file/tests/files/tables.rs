//! CSV and TSV of any program: encodings, headers, products and numbers.

use std::fs::File;

use sluice_stock_file::{
    FILE_BYTES_MAX, StockFileError, StockOptions, open_stock_file, push_stock_row, read_stock_file,
};

use crate::{assert_refused, assert_unclear, file_notes, read, sample, try_read};

#[test]
fn leading_zeros_make_another_product() {
    let products = "RUN-42-BLK=120 RUN-43-BLK=80 01234=5 1234=7 Mug & Spoon #2/blue=12 茶壶-01=3";
    assert_eq!(read(sample("plain.csv"), ""), products);
}

#[test]
fn a_german_spreadsheet_needs_the_names_of_its_columns() {
    let (file, flags) = (sample("spreadsheet-de.csv"), "key=Artikelnummer;count=bestand");
    assert_eq!(read(&file, flags), "GRÜN-40=1200 WEISS-40=35");
    assert!(file_notes(&file, flags).contains("read as windows-1252. If \"GRÜN-40\""));
    assert_refused(&file, "", "row 3 has \"Artikelnummer\", \"Bezeichnung\", \"Bestand\"");
}

#[test]
fn each_unclear_row_is_named_with_its_cause() {
    let causes =
        [(2, "fraction"), (4, "also in row 3"), (5, "no SKU"), (6, "rounded"), (7, "#N/A")];
    assert_unclear(sample("unclear.csv"), "", &causes);
}

#[test]
fn each_form_of_a_table_is_read_as_the_clean_one() {
    let utf16 = "\u{feff}sku\tstock\r\nÄ,1\t1200\r\n7\t0".encode_utf16().flat_map(u16::to_le_bytes);
    assert_eq!(read(utf16.collect::<Vec<_>>(), ""), "Ä,1=1200 7=0");
    for file in [
        "sep=;\rStock, March\r\rQty;Name;SKU;\r1.200,00;\"a;\"\"b\"\"\nc\"; Ä,1 ;\r;;;\r0;;7;\r",
        "sku,stock\n# counted by Ann\n\"Ä,1\", \"1,200\" ,,\n\u{feff}sku,stock\n\"=\"\"7\"\"\",-0\n",
        "Product|SKU|On hand\n\"Big\" mug|Ä,1|1 200\n60\" scarf|'7|(3)\n",
    ] {
        assert_eq!(read(file, ""), "Ä,1=1200 7=0", "{file}");
    }
}

#[test]
fn a_number_with_two_meanings_needs_another_cell_or_a_flag() {
    for (counts, flags, expected) in [
        (["1.200", "35,00"], "", "A=1200 B=35"),
        (["5,000", "1.234.567"], "", "A=5 B=1234567"),
        (["5.000", "3.0"], "", "A=5 B=3"),
        (["1e+05", "0E-4"], "", "A=100000 B=0"),
        (["5,000", "3"], "mark=.", "A=5000 B=3"),
        (["5,000", "1.200"], "mark=,", "A=5 B=1200"),
    ] {
        assert_eq!(read(format!("sku;qty\nA;{}\nB;{}", counts[0], counts[1]), flags), expected);
    }
    for file in ["sku;qty\nA;1.200", "sku\tqty\nA\t5,000", "sku,qty\nA,1.000"] {
        assert_unclear(file, "", &[(2, "--decimal-mark")]);
    }
    assert_unclear("sku;qty\nA;1.000\nB;2,0\nC;2.0", "", &[(2, "--decimal-mark")]);
}

#[test]
fn a_row_that_could_be_misread_is_unclear() {
    let long = format!("{},1", "é-".repeat(43));
    for (row, cause) in [
        ("A,1,200", "more cells than the header"),
        ("A,", "count is missing"),
        ("A", "ends before its count"),
        ("A,many", "is no count"),
        ("A,1.2E+3", "is no count"),
        ("A,5E-1", "is no count"),
        ("A,1000000001", "more than the 1000000000"),
        ("A,99999999999999999999999", "more than the 1000000000"),
        ("Total:,12", "sum of other rows"),
        ("NULL,12", "missing value"),
        ("undefined,12", "missing value"),
        ("[object Object],12", "missing value"),
        ("5.90123E12,12", "has rounded"),
        ("########,12", "widen the column"),
        ("A,###", "widen the column"),
        ("Err:502,12", "error of a spreadsheet"),
        ("1234.0,12", "added `.0`"),
        ("#REF!,12", "error of a spreadsheet"),
        ("0,12", "0 cannot name"),
        ("\"A,1\nB\",2", "line break"),
        ("A\u{1b}[2J,2", "\"A\\u{1b}[2J\""),
        (&long, "128"),
    ] {
        assert_unclear(format!("sku,stock\n\n{row}\nZ,1\n"), "", &[(3, cause)]);
    }
    assert_eq!(read("sku,stock\n'Total,1\n12E4,2\n2.10,3", ""), "Total=1 12E4=2 2.10=3");
    let rounded = "sku,stock\n8202450611648200000,1\n7,1\n8202450611648210000,1";
    assert_unclear(rounded, "", &[(2, "look rounded"), (4, "look rounded")]);
    // Windows-1251 and the code page of the Mac.
    assert_unclear(b"sku,stock,name\n\xC0-1,2,\xF1\xF2\xEE\xEB", "", &[(2, "CSV UTF-8")]);
    assert_unclear(b"sku,stock\nGR\x86N,2", "", &[(2, "CSV UTF-8")]);
}

#[test]
fn locations_add_up_only_if_they_differ_and_fit() {
    let file = "sku,shelf,stock\nA,1,3\nA,2,-1\nA,3,4\n";
    assert_eq!(read(file, "locations=shelf"), "A=7");
    assert_unclear(file, "", &[(3, "also in row 2"), (4, "also in row 3")]);
    assert_refused(file, "location=1", "--location-column");
    for (row, cause) in [("A,x,1", "also in row 2"), ("A,Y,2", "at its locations")] {
        assert_unclear(format!("sku,location,qty\nA,X,999999999\n{row}"), "", &[(3, cause)]);
    }
    assert_unclear("sku,location,qty\nA,X,1\nA,Y,unlimited", "", &[(3, "--location")]);
}

#[test]
fn a_file_that_is_no_stock_is_refused_as_a_whole() {
    for (file, cause) in [
        ("", "empty"),
        ("sku,stock\n", "no products"),
        ("A,1\nB,2", "add a header"),
        ("sku,stock,available\nA,1,2", "\"stock\", \"available\" counts"),
        ("sku,stock,name\nA,1,\"Mug\nB,2,Cup\n", "quote in row 2"),
        ("sku,stock,name\nA,1,\"Mug\nB,2,\"Cup\"\n", "quote in row 2"),
        ("sku,stock,stock\nA,1,2", "--count-column 'stock#2'"),
        ("sku,stock\nA,1\nsku,incoming\nB,2", "row 3 is the header of another table"),
        ("sku,North,South,Total\nA,5,6,11", "--count-column"),
        ("name,use_config_deferred_stock_update", "\"use_config_deferred_stock_update\""),
        ("9f86d081884c7d659a2feaa0c55ad015a3bf4f1b", "may be a secret"),
        ("sluice_q1Zx-k3PbT_9aLm2Wc-Ye7uH_n4RsV0d", "may be a secret"),
        ("PK\u{3}\u{4}", "damaged"),
    ] {
        assert_refused(file, "", cause);
    }
    assert_refused(format!("sku,stock\nA,1{}", ",".repeat(16_383)), "", "more than 16384 cells");
    let locations = ",L".repeat(16_000);
    let rows = format!("Handle,Option1 Value,SKU,COO{locations}\n{}", "a,M,A\n".repeat(263));
    assert_refused(rows, "", "more than 4194304 rows");
}

#[test]
fn a_file_beyond_the_limit_is_refused_by_its_size() {
    let path = format!("{}/large-stock.csv", env!("CARGO_TARGET_TMPDIR"));
    File::create(&path).unwrap().set_len(FILE_BYTES_MAX + 1).unwrap();
    let result = open_stock_file(path.as_ref(), &StockOptions::default());
    std::fs::remove_file(path).unwrap();
    assert!(matches!(result, Err(StockFileError::File(cause)) if cause.contains("256 MiB")));
}

#[test]
fn a_name_that_the_export_has_written_is_read_exactly() {
    let (longest, texts) =
        ("é".repeat(64), "=1+1 '=2 'a -1 @x #N/A a\u{fffd} 01234 12.0 5.9E+12 a\"b a,b a;b");
    let special = [" a ", "a\r\nb", "\u{1b}[2J", "\u{202e}x", "😀", "Total", "NULL", "product"];
    let names: Vec<&str> = texts.split(' ').chain(special).chain([&longest[..], "# a"]).collect();
    let mut file = "product,unsold\n".to_owned();
    names.iter().for_each(|name| push_stock_row(&mut file, name, &["1".to_owned()]));
    let products = try_read(&file, "").unwrap().products;
    assert_eq!(products.iter().map(|row| row.product.to_string()).collect::<Vec<_>>(), names);
}

#[test]
fn a_code_page_is_recognised_or_named() {
    assert_eq!(read(b"sku,stock\nCARD-25\x80,1\n\x8AKODA-1,2", ""), "CARD-25€=1 ŠKODA-1=2");
    // The second byte of the last character is that of `|`.
    let gbk = b"\xC9\xCC\xC6\xB7,\xBF\xE2\xB4\xE6\n\xB2\xE8\x96\x7C,3";
    for flags in ["", "encoding=GBK", "encoding=cp936", "key=商品;count=库存"] {
        assert_eq!(read(gbk, flags), "茶東=3", "{flags}");
    }
    assert!(file_notes(gbk, "").contains("read as GBK"));
    assert_eq!(read(b"sku,stock\n\xF1\xF2\xEE\xEB,2", "encoding=windows-1251"), "стол=2");
    assert_eq!(read(b"sku,stock\nGR\x86N,2", "encoding=macintosh"), "GRÜN=2");
    assert_eq!(read("\u{feff}sku,stock\nGRÜN,2", "encoding=gbk"), "GRÜN=2");
    assert_refused(b"\xF2\xEE\xE2\xE0\xF0,\xF8\xF2\nA,1", "", "--encoding");
    assert_unclear(b"sku,stock\nGR\xDCN,2", "encoding=utf-8", &[(2, "damaged character")]);
}

#[test]
fn a_column_that_looks_like_a_term_is_named_as_ignored() {
    for (header, value, flag) in [
        ("per_user_limit", "1", "--per-user-limit"),
        ("Max per customer", "2", "--per-user-limit"),
        ("max_cart_qty", "2.0000", "--per-user-limit"),
        ("holdTime", "10m", "--hold"),
        ("opens_at", "2027-01-15", "--opens"),
        ("Sale end", "2027-01-15", "--opens and --closes"),
    ] {
        for (start, row) in
            [("sku,stock", "TEE,5"), ("Handle,Option1 Value,SKU,COO,North", "t,M,TEE,,5")]
        {
            let file = format!("{start},{header}\n{row},{value}");
            assert_eq!(read(&file, ""), "TEE=5", "{file}");
            let notes = file_notes(&file, "");
            assert!(notes.contains(&format!("{header:?} is ignored.")), "{notes}");
            assert!(notes.contains(flag), "{notes}");
        }
    }
    assert!(
        file_notes(sample("woocommerce.csv"), "").contains("\"Sold individually?\" is ignored")
    );
    assert_eq!(file_notes("sku,qty,is_in_stock,max_cart_qty\nA,1,1,10000", ""), "");
    assert_eq!(
        file_notes("sku,stock,Höchstmenge\nA,1,2", ""),
        "These columns are ignored: \"Höchstmenge\"."
    );
}

#[test]
fn the_limit_of_rows_counts_neither_blank_lines_nor_those_within_a_cell() {
    let mut options = StockOptions::default();
    options.rows_max = Some(2);
    let read = |text: &str| read_stock_file(&mut text.as_bytes(), &options);
    let two = "sku,stock,note\nA,1,\"x\ny\nz\"\n\n\nB,2,\n";
    assert_eq!(read(two).unwrap().products.len(), 2);
    let refusal = format!("{:?}", read(&format!("{two}C,3,\n")).unwrap_err());
    assert!(refusal.contains("more than 2 rows"), "{refusal}");
}

#[test]
fn a_code_page_is_found_without_a_flag() {
    let russian = b"sku,stock\n\xF1\xF2\xEE\xEB \xE4\xF3\xE1\xEE\xE2\xFB\xE9,2";
    assert_eq!(read(russian, ""), "стол дубовый=2");
    assert_eq!(read(b"sku,stock\nSchuh Gr\xF6\xDFe 42,2", ""), "Schuh Größe 42=2");
}
