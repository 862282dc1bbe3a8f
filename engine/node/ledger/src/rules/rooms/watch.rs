//! Notes the users whose ticket or turn may have changed, while a leader publishes them.

/// After this many changes, a new copy of all users costs little more than their list.
const CHANGES_MAX: usize = 65_536;

/// It is not part of the state, so all watches are equal.
#[derive(Clone, Debug, Default)]
pub(super) struct HolderWatch(Option<Vec<u64>>);

impl HolderWatch {
    #[inline]
    pub(super) fn note(&mut self, user: u64) {
        match &mut self.0 {
            Some(users) if users.len() < CHANGES_MAX => users.push(user),
            _ => self.0 = None,
        }
    }

    /// The users since the last call. `None` if it has missed some.
    pub(super) fn restart(&mut self) -> Option<Vec<u64>> {
        self.0.replace(Vec::new())
    }
}

impl PartialEq for HolderWatch {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl Eq for HolderWatch {}
