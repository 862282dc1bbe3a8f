//! Runs a test once with each driver for client sockets.

/// Declares two tests for each of the given functions, one with epoll and one with io_uring. Each
/// function receives the name of the driver, which is the value for the setting `node.io`. Many
/// containers forbid io_uring, so the io_uring tests are ignored by default. `.ci/run` runs them.
#[macro_export]
macro_rules! test_both_drivers {
    ($($test:ident),* $(,)?) => {
        mod epoll {
            $(
                #[test]
                fn $test() {
                    super::$test("epoll");
                }
            )*
        }

        mod io_uring {
            $(
                #[test]
                #[ignore = "needs io_uring"]
                fn $test() {
                    super::$test("io_uring");
                }
            )*
        }
    };
}
