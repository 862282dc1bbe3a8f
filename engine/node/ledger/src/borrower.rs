//! Declares a *borrower*: a struct of references to parts of the ledger. `lib.rs` has them all.

/// The type of the part with this name.
#[rustfmt::skip]
macro_rules! part {
    (log) => { AppliedLog };
    (stock) => { Stock };
    (orders) => { Orders };
    (deadlines) => { Deadlines };
    (sales) => { Sales };
    (drops) => { Drops };
    (limits) => { Limits };
    (rooms) => { Rooms };
    (lists) => { WaitLists };
    (groups) => { ConsumerGroups };
}

/// Declares a borrower, and gives each lender a method that returns it. One with the lifetime of a
/// log entry also has the state of this entry.
macro_rules! borrower {
    ($(#[$doc:meta])* $name:ident reads $reads:tt; fn $lend:ident of $($lender:ty),+) => {
        borrower!(@declare $(#[$doc])* #[derive(Clone, Copy)] $name [] $reads);
        $(impl $lender {
            #[inline(always)]
            fn $lend(&self) -> $name<'_> {
                borrower!(@borrow self $name [] $reads)
            }
        })+
    };
    ($(#[$doc:meta])* $name:ident changes $changes:tt reads $reads:tt;
        fn $lend:ident of $($lender:ty),+) => {
        borrower!(@declare $(#[$doc])* $name $changes $reads);
        $(impl $lender {
            #[inline(always)]
            fn $lend(&mut self) -> $name<'_> {
                borrower!(@borrow self $name $changes $reads)
            }
        })+
    };
    ($(#[$doc:meta])* $name:ident<$entry:lifetime> changes $changes:tt reads $reads:tt
        $(; fn $lend:ident of $($lender:ident),+)?) => {
        borrower!(@declare $(#[$doc])* $name $changes $reads $entry);
        $($(impl<$entry> $lender<'_, $entry> {
            #[inline(always)]
            fn $lend(&mut self) -> $name<'_, $entry> {
                borrower!(@borrow self $name $changes $reads entry)
            }
        })+)?
    };
    (@declare $(#[$doc:meta])* $name:ident [$($changed:ident),*] [$($read:ident),*]
        $($entry:lifetime)?) => {
        $(#[$doc])*
        struct $name<'p $(, $entry)?> {
            $(entry: &'p mut EntryState<$entry>,)?
            $($changed: &'p mut part!($changed),)*
            $($read: &'p part!($read),)*
        }
    };
    (@borrow $from:ident $name:ident [$($changed:ident),*] [$($read:ident),*] $($entry:ident)?) => {
        $name {
            $($entry: $from.$entry,)?
            $($changed: &mut $from.$changed,)*
            $($read: &$from.$read,)*
        }
    };
}

pub(crate) use {borrower, part};
