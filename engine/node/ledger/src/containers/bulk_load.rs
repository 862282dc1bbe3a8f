//! Fills a large hash table quickly, when a ledger is loaded.
//!
//! Hashes are random, so consecutive inserts access different memory pages. In a table of hundreds
//! of megabytes, the processor then has to look up nearly every page in the page tables. In a
//! virtual machine, this lookup takes longer than the insert, and a prefetch does not hide it. So
//! the items are first collected by *region*, which is one of 256 equal parts of the table. Then
//! many items of one region are inserted in a row.
//!
//! Deliberately not here: the tables themselves.

const REGIONS: usize = 1 << u8::BITS;

/// The items of a region are inserted when it has collected this many. With items of 32 bytes, all
/// regions together need 32 MiB.
const REGION_ITEMS_MAX: usize = 4096;

/// The number of items whose cache lines are loaded at the same time.
const BATCH_ITEMS: usize = 32;

/// Passes each item to `insert` once, in small batches from one region. `insert` should prefetch
/// the memory for all items of the batch, and then insert them.
pub fn insert_by_region<T>(
    items: impl Iterator<Item = T>,
    region_of: impl Fn(&T) -> u8,
    mut insert: impl FnMut(&[T]),
) {
    let mut regions: [Vec<T>; REGIONS] = std::array::from_fn(|_| Vec::new());
    items.for_each(|item| {
        let region = &mut regions[usize::from(region_of(&item))];
        region.push(item);
        if region.len() == REGION_ITEMS_MAX {
            region.chunks(BATCH_ITEMS).for_each(&mut insert);
            region.clear();
        }
    });
    regions.iter().flat_map(|region| region.chunks(BATCH_ITEMS)).for_each(insert);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_item_is_inserted_once_in_a_batch_of_its_region() {
        let region_of = |item: &usize| (item % 3) as u8;
        for count in [0, 1, 3 * REGION_ITEMS_MAX, 7 * REGION_ITEMS_MAX + 5] {
            let mut inserted = Vec::new();
            insert_by_region(0..count, region_of, |batch| {
                assert!(batch.iter().all(|item| region_of(item) == region_of(&batch[0])));
                inserted.extend_from_slice(batch);
            });
            inserted.sort_unstable();
            assert!(inserted.into_iter().eq(0..count), "{count} items");
        }
    }
}
