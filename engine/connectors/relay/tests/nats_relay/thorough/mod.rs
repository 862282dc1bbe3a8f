//! The ignored tests of these modules run only in `.ci/run thorough`.

mod replicated;
