//! Checks that the repository follows the project's rules for code and documents, such as the maximum length of a file.
//! `tests/src/tidy` implements each rule, with a test that shows that the rule detects a violation.

use ottla_core::config::{BROKER_SETTINGS, OWN_TOPIC_SETTINGS, SCHEMA_SETTINGS, TOPIC_SETTINGS};
use ottla_core::mutant::Mutant;
use ottla_tests::tidy::settings::{Documented, NAMED_ONLY, untrue};
use ottla_tests::tidy::{
    Tree, advisories, book, bugs, circles, documented, expect_none, glossary, internal_names, layers, limits, packages, readme,
    sources,
};

#[test]
fn every_rust_file_has_a_module_doc() {
    expect_none("module docs", &sources::module_docs(&Tree::read()));
}

#[test]
fn no_rust_file_is_too_long() {
    expect_none("file sizes", &sources::file_sizes(&Tree::read(), sources::LONGER_FILES));
}

#[test]
fn no_file_names_the_machine_of_its_author() {
    expect_none("machine traces", &sources::machine_traces(&Tree::read()));
}

#[test]
fn only_the_simulator_and_the_tests_use_its_flag() {
    expect_none("cfg(madsim)", &sources::gated_files(&Tree::read()));
}

#[test]
fn ignored_tests_have_a_reason() {
    expect_none("ignored tests", &sources::ignored_tests(&Tree::read()));
}

#[test]
fn the_binary_and_the_simulator_share_one_loop() {
    expect_none("node loop", &sources::one_node_loop(&Tree::read()));
}

#[test]
fn the_console_reaches_the_broker_only_as_a_client() {
    expect_none("console", &sources::console_is_a_client(&Tree::read()));
}

#[test]
fn one_table_has_all_internal_names() {
    let tree = Tree::read();
    expect_none("internal names", &internal_names::unlisted_literals(&tree, internal_names::OTHER_LITERALS));
    expect_none("creators of names", &internal_names::unlisted_creators(&tree, internal_names::CREATORS));
}

#[test]
fn every_limit_has_a_test() {
    expect_none("bounds", &limits::untested(&Tree::read(), limits::UNNAMED));
}

#[test]
fn the_table_of_settings_is_true() {
    let brokers: Vec<Documented> = BROKER_SETTINGS.iter().map(Documented::from).collect();
    let topics: Vec<Documented> =
        TOPIC_SETTINGS.iter().chain(&SCHEMA_SETTINGS).chain(OWN_TOPIC_SETTINGS).map(Documented::from).collect();
    expect_none("settings", &untrue(&Tree::read(), &brokers, &topics, NAMED_ONLY));
}

#[test]
fn the_http_server_does_not_import_its_handlers() {
    expect_none("layers of the binary", &layers::upward_imports_of_binary(&Tree::read()));
}

#[test]
fn imports_inside_core_only_go_down() {
    expect_none("layers of core", &layers::upward_imports(&Tree::read()));
}

#[test]
fn no_two_files_of_the_broker_import_each_other() {
    expect_none("circles", &circles::circles(&Tree::read()));
}

#[test]
fn packages_depend_on_each_other_in_one_direction() {
    for (package, _) in packages::DIRECTIONS {
        let edges = if packages::CORE.contains(package) { "normal,build,dev" } else { "normal,build" };
        expect_none(package, &packages::wrong_directions(package, &packages::resolved(package, edges)));
    }
}

#[test]
fn deliberate_bugs_are_not_in_the_binary() {
    assert!(!packages::has_mutants(&packages::resolved("ottla", "normal,build")), "the package `ottla` is built with mutants");
    assert!(packages::has_mutants(&packages::resolved("ottla-sim", "normal,build")), "the simulator has lost its mutants");
}

#[test]
fn accepted_advisories_have_a_reason() {
    expect_none("deny.toml", &advisories::exceptions(&Tree::read()));
}

#[test]
fn protobuf_is_never_parsed() {
    expect_none("RUSTSEC-2024-0437", &advisories::protobuf_parsing(&Tree::read()));
}

#[test]
fn documents_name_files_that_exist() {
    expect_none("stale paths", &readme::stale_paths(&Tree::read()));
}

#[test]
fn links_between_documents_lead_somewhere() {
    expect_none("dead links", &book::dead_links(&Tree::read()));
}

#[test]
fn the_manual_names_settings_metrics_errors_and_apis_that_exist() {
    expect_none("unknown names", &documented::unknown_names(&Tree::read()));
}

#[test]
fn the_manual_names_the_actor_first() {
    expect_none("hidden actors", &glossary::hidden_actors(&Tree::read()));
}

#[test]
fn texts_for_users_use_the_words_of_the_glossary() {
    expect_none("replaced words", &glossary::replaced_words(&Tree::read(), glossary::OLDER_TEXTS));
}

#[test]
fn the_readme_is_a_front_page() {
    expect_none("front page", &readme::front_page(&Tree::read()));
}

#[test]
fn every_page_of_the_book_can_be_found() {
    expect_none("lost pages", &book::lost_pages(&Tree::read()));
}

#[test]
fn the_manual_follows_a_produce_and_a_fetch_through_code_that_exists() {
    expect_none("followed names", &readme::followed_names(&Tree::read()));
}

#[test]
fn the_book_lists_every_story_with_its_promise() {
    let tree = Tree::read();
    let page = book::with_promises(&tree);
    if !rewritten(book::PROMISES, tree.text(book::PROMISES).expect("the page exists"), &page) {
        expect_none("stories", &book::unlisted_stories(&tree));
    }
}

#[test]
fn the_book_lists_the_apis_that_are_served() {
    const PAGE: &str = "bin/book/src/apis.md";
    let tree = Tree::read();
    let text = tree.text(PAGE).expect("the page exists");
    let shown =
        readme::marked(text, "api-table").expect("the page has the markers `<!-- api-table -->` and `<!-- /api-table -->`");
    let served = readme::api_table();
    if !rewritten(PAGE, text, &text.replace(&format!("-->\n{shown}<!--"), &format!("-->\n{served}<!--"))) {
        assert_eq!(shown, served, "`cargo fix-all` rewrites the table");
    }
}

#[test]
fn the_book_lists_every_deliberate_bug_with_its_check() {
    let tree = Tree::read();
    let text = tree.text(bugs::PAGE).expect("the page exists");
    let shown = readme::marked(text, "bug-table").expect("the page has the markers of its table");
    let catalogue: Vec<(u32, &str)> = Mutant::ALL.iter().map(|(number, bug)| (*number, bug.description())).collect();
    let table = bugs::table(&tree, &catalogue).expect("each bug has a plan");
    if !rewritten(bugs::PAGE, text, &text.replace(&format!("-->\n{shown}<!--"), &format!("-->\n{table}<!--"))) {
        assert_eq!(shown, table, "`cargo fix-all` rewrites the table");
    }
}

/// Writes `page` if it differs from `text` and `cargo fix-all` asks for it.
fn rewritten(path: &str, text: &str, page: &str) -> bool {
    let is_asked = text != page && std::env::var_os("UPDATE_EXPECT").is_some_and(|v| v == "1");
    if is_asked {
        std::fs::write(ottla_tests::tidy::tree::root().join(path), page).expect("the page can be written");
    }
    is_asked
}

#[test]
fn plain_cargo_test_has_every_package_of_the_product() {
    let tree = Tree::read();
    let list = |key: &str| -> Vec<&str> {
        let rest = tree.text("Cargo.toml").and_then(|text| text.split_once(&format!("\n{key} = ["))).expect(key).1;
        rest.split(']').next().expect(key).split('"').skip(1).step_by(2).collect()
    };
    let (mut left_out, tested) = (list("members"), list("default-members"));
    left_out.retain(|member| !tested.contains(member));
    assert_eq!(
        left_out,
        ["core", "core/base", "core/replica", "core/controller", "core/coordinator", "net", "tests/oracle"],
        "add the new package to `default-members`"
    );
    // Their unit tests, and the simulator's, run only through a twin package.
    let twins = ["core/unit-tests", "sim/unit-tests"].map(|twin| {
        assert!(tested.contains(&twin), "{twin}");
        (twin, tree.text(&format!("{twin}/Cargo.toml")).expect(twin))
    });
    left_out.retain(|member| *member != "tests/oracle");
    for member in left_out.iter().chain(&["sim"]) {
        let is_built = twins.iter().any(|(twin, manifest)| {
            let inner = member.strip_prefix(twin.trim_end_matches("/unit-tests"));
            let folder = inner.map_or(format!("../../{member}"), |inner| format!("..{inner}"));
            manifest.contains(&format!("\npath = \"{folder}/src/lib.rs\""))
        });
        assert!(is_built, "no twin package runs the unit tests of {member}");
    }
    for member in left_out {
        assert!(!tree.has(&format!("{member}/tests/")), "`cargo test` does not run {member}/tests");
    }
}
