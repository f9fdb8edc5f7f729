//! The verdict on a history without a completed operation.

use crate::support::program::Lab;
use crate::support::verdicts::{assert_says, fixture};

#[test]
fn a_history_without_a_completed_operation_is_not_linearizable() {
    let lab = Lab::empty();
    lab.write(
        "open.edn",
        "{:process 0, :type :invoke, :f :write, :value 1}",
    );
    let good = "{:process 0, :type :invoke, :f :write, :value 1}\n{:process 0, :type :ok, :f :write, :value 1}";
    lab.write("good.edn", good);
    for file in [&fixture("empty-history.edn"), "open.edn"] {
        let ended = lab.run(&["check-history", file]);
        assert_eq!(ended.code, 4, "{file}");
        assert_says(&ended.stdout, 1, &["nothing to check"]);
    }
    assert_eq!(lab.run(&["check-history", "good.edn", "open.edn"]).code, 3);
}
