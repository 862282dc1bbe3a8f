//! Declares a *borrower*: a struct of references to some parts of the ledger. A rule that needs
//! several parts is a method of one. The `mod.rs` of its folder declares it, with the parts that it
//! changes and reads, and the borrowers that it can call.

/// The type of the part with this name.
#[rustfmt::skip]
macro_rules! part {
    (log) => { $crate::state::applied_log::AppliedLog };
    (stock) => { $crate::state::catalogue::Stock };
    (sales) => { $crate::state::catalogue::Sales };
    (orders) => { $crate::state::records::Orders };
    (deadlines) => { $crate::state::deadlines::Deadlines };
    (drops) => { $crate::state::drops::Drops };
    (limits) => { $crate::state::limits::Limits };
    (lists) => { $crate::state::lists::WaitLists };
    (groups) => { $crate::rules::groups::ConsumerGroups };
    (rooms) => { $crate::rules::rooms::Rooms };
}

/// Declares a borrower. One with the lifetime of a log entry also has the state of this entry.
///
/// It also declares a macro with the name of the borrower, which writes the method that returns it.
/// So `calls [Holds]` gives a borrower the method `holds`.
macro_rules! borrower {
    ($(#[$doc:meta])* $name:ident as $method:ident reads $reads:tt calls $calls:tt) => {
        borrower!(@declare $(#[$doc])* #[derive(Clone, Copy)] $name [] $reads);
        borrower!(@lend $name $method [&] $name<'_>, [] $reads);
        impl $name<'_> { borrower!(@methods $calls); }
    };
    ($(#[$doc:meta])* $name:ident as $method:ident
        changes $changes:tt reads $reads:tt calls $calls:tt) => {
        borrower!(@declare $(#[$doc])* $name $changes $reads);
        borrower!(@lend $name $method [&mut] $name<'_>, $changes $reads);
        impl $name<'_> { borrower!(@methods $calls); }
    };
    ($(#[$doc:meta])* $name:ident<'e> $(as $method:ident)?
        changes $changes:tt reads $reads:tt calls $calls:tt) => {
        borrower!(@declare $(#[$doc])* $name $changes $reads 'e);
        $(borrower!(@lend $name $method [&mut] $name<'_, 'e>, $changes $reads entry);)?
        impl<'e> $name<'_, 'e> { borrower!(@methods $calls); }
    };
    ($owner:ident calls $calls:tt) => { impl $owner { borrower!(@methods $calls); } };
    (@declare $(#[$doc:meta])* $name:ident [$($changed:ident),*] [$($read:ident),*]
        $($entry:lifetime)?) => {
        $(#[$doc])*
        pub(crate) struct $name<'p $(, $entry)?> {
            $(pub(crate) entry: &'p mut $crate::rules::entry_state::EntryState<$entry>,)?
            $(pub(crate) $changed: &'p mut $crate::borrower::part!($changed),)*
            $(pub(crate) $read: &'p $crate::borrower::part!($read),)*
        }
    };
    (@lend $name:ident $method:ident [$($access:tt)+] $type:ty,
        [$($changed:ident),*] [$($read:ident),*] $($entry:ident)?) => {
        macro_rules! $method {
            () => {
                #[inline(always)]
                pub(crate) fn $method($($access)+ self) -> $type {
                    $name {
                        $($entry: self.$entry,)?
                        $($changed: &mut self.$changed,)*
                        $($read: &self.$read,)*
                    }
                }
            };
        }
        pub(crate) use $method as $name;
    };
    (@methods [$($called:ident),*]) => { $($called!();)* };
}

/// Builds a borrower that changes all parts of `$owner`, for the entry with this state.
macro_rules! with_all_parts {
    ($name:ident, $owner:ident, $entry:ident) => {
        with_all_parts!($name, $owner, $entry:
            log stock sales orders deadlines drops limits lists groups rooms)
    };
    ($name:ident, $owner:ident, $entry:ident: $($part:ident)+) => {
        $name { entry: $entry, $($part: &mut $owner.$part),+ }
    };
}

pub(crate) use {borrower, part, with_all_parts};
