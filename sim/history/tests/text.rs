//! Tests reading and writing recorded client operations as EDN, the text format of Jepsen.

use ottla_history::{History, check, generate};

#[test]
fn a_history_survives_its_text() {
    for seed in 0..50 {
        let history = generate(seed, 200);
        assert_eq!(History::parse(&history.to_string()), Ok(history));
    }
}

#[test]
fn the_reader_takes_the_forms_that_jepsen_writes() {
    let text = r#"[
        #jepsen.history.Op{:index 0, :time 5, :type :invoke, :process 0, :f :send, :value [[:send 3 1]]}
        {:value {"n1" #{"n2" "n3"}}, :type :info, :f :start-partition, :process :nemesis, :time 6, :skew ##Inf, :c \}}
        {:value [[:send 3 [0 1]]],
         :f :send, :type :ok, :process 0} ; a comment
        {:type :info, :process 1, :f :crash, :value nil, :error [:timeout #inst "2021" (1.5 "]")]}
        {:type :ok, :process 2, :f :poll, :value [[:poll {3 ([0 1])}] [:poll {}]], :rebalance-log [{:type :assigned, :keys #{3}}]}
    ]"#;
    let history = History::parse(text).expect("EDN");
    assert_eq!((history.ops.len(), &history.ops[4].details().rebalanced[..]), (5, &[3][..]));
    assert!(check(&history).is_valid());
}

#[test]
fn an_error_names_its_line() {
    let error = |text: &str| History::parse(text).expect_err("damaged").to_string();
    assert_eq!(error("\n{:type :ok, :f :poll}"), "line 2: an operation needs :type, :process and :f");
    assert_eq!(error("\n\n{:type :done}"), "line 3: expected :invoke, :ok, :fail or :info, but found `:done}`");
    let send = "{:type :ok, :process 0, :f :send,\n:value [[:send :x 1]]}";
    assert_eq!(error(send), "line 2: expected a key (a whole number, 0 or more), but found `:x 1]]}`");
    assert_eq!(error(&format!("{{:a {}", "[".repeat(1_000_000))), "line 1: expected a value, but found the end of the file");
}

#[test]
fn no_damage_to_the_text_causes_a_panic() {
    let text = generate(3, 12).to_string();
    for at in 0..text.len() {
        let insert = ["", "\"", "\\", "é", "#", "]", "{", "-", "9223372036854775807 ", "nil"][at % 10];
        for damaged in [text[..at].to_string() + insert, [&text[..at], insert, &text[at + 1..]].concat()] {
            if let Ok(history) = History::parse(&damaged) {
                check(&history);
            }
        }
    }
}
