//! Searches for the shortest run that fails in the same way. It omits fault steps and client jobs,
//! first many at once and then fewer, as long as the run still fails. Each step has a separate
//! random generator, so the remaining steps do not change. The same is true for the remaining jobs
//! if other jobs are omitted. But many jobs start near a fault, so omitting a step can change the
//! jobs.

use crate::plan::RunScope;

/// Searches for the shortest failing run. Create it with [`Self::new`] and call [`Self::shrink`].
#[derive(Debug)]
pub struct Shrinker {
    /// The scope of the shortest run that has failed so far.
    scope: RunScope,
    /// The number of client jobs in the complete run.
    jobs: usize,
    /// The number of executed runs, and its maximum.
    tries: usize,
    tries_max: usize,
}

impl Shrinker {
    /// Starts with a failing run that has this many fault steps and client jobs. The search
    /// executes at most `tries_max` runs.
    pub fn new(steps: usize, jobs: usize, tries_max: usize) -> Self {
        let scope = RunScope { steps: Some((0..steps).collect()), ..RunScope::default() };
        Self { scope, jobs, tries: 0, tries_max }
    }

    /// The number of executed runs.
    pub fn tries(&self) -> usize {
        self.tries
    }

    /// Executes a run with this scope, and keeps the scope if the run still fails. Returns whether
    /// it was kept.
    fn try_scope(&mut self, scope: RunScope, fails: &mut impl FnMut(&RunScope) -> bool) -> bool {
        if self.tries >= self.tries_max {
            return false;
        }
        self.tries += 1;
        let still_fails = fails(&scope);
        if still_fails {
            self.scope = scope;
        }
        still_fails
    }

    /// Omits everything that is not necessary for the failure, and returns the remaining scope.
    /// `fails` executes a run with the given scope and returns whether it fails in the same way.
    pub fn shrink(&mut self, mut fails: impl FnMut(&RunScope) -> bool) -> RunScope {
        self.try_scope(RunScope { no_operator: true, ..self.scope.clone() }, &mut fails);
        loop {
            let (before, tries_before) = (self.scope.clone(), self.tries);
            self.shrink_steps(&mut fails);
            self.shrink_jobs(&mut fails);
            if self.scope == before || self.tries == tries_before || self.tries >= self.tries_max {
                return self.scope.clone();
            }
        }
    }

    fn shrink_steps(&mut self, fails: &mut impl FnMut(&RunScope) -> bool) {
        let mut count = self.steps().len();
        while count > 0 {
            let mut from = 0;
            while from < self.steps().len() {
                let mut steps = self.steps();
                steps.drain(from..(from + count).min(steps.len()));
                if !self.try_scope(RunScope { steps: Some(steps), ..self.scope.clone() }, fails) {
                    from += count;
                }
            }
            count /= 2;
        }
    }

    fn shrink_jobs(&mut self, fails: &mut impl FnMut(&RunScope) -> bool) {
        let mut count = self.scope.jobs.unwrap_or(self.jobs);
        while count > 0 {
            let jobs = self.scope.jobs.unwrap_or(self.jobs).saturating_sub(count);
            if !self.try_scope(RunScope { jobs: Some(jobs), ..self.scope.clone() }, fails) {
                count /= 2;
            }
            count = count.min(self.scope.jobs.unwrap_or(self.jobs));
        }
    }

    fn steps(&self) -> Vec<usize> {
        self.scope.steps.clone().unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_necessary_parts_remain() {
        let mut shrinker = Shrinker::new(40, 500, 1000);
        let fails = |scope: &RunScope| {
            let steps = scope.steps.clone().unwrap_or_default();
            steps.contains(&7) && steps.contains(&31) && scope.jobs.unwrap_or(500) >= 123
        };
        let scope = shrinker.shrink(fails);
        assert_eq!(
            scope,
            RunScope {
                steps: Some(vec![7, 31]),
                jobs: Some(123),
                no_operator: true,
                ..RunScope::default()
            }
        );
    }
}
