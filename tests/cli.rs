//! Golden tests of the commands and output in `tests/cli` and `fixtures/histories`.
//!
//! Regenerate them with `TRYCMD=overwrite cargo test --test cli`, then review the diff.

#[test]
fn output_matches_golden_files() {
    trycmd::TestCases::new()
        .case("tests/cli/*.trycmd")
        .case("fixtures/histories/*.md")
        .env("NO_COLOR", "1");
}
