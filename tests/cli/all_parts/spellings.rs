//! Each command refuses a setting that the model lacks.

use crate::sampling::each_in_ci;
use crate::support::spellings::lab;

#[test]
fn a_setting_that_the_model_lacks_needs_real_servers() {
    let lab = lab();
    let cases = [
        "run own/s",
        "sweep own/s --seeds 1",
        "compare own/s --seeds 1",
        "explore own/s",
        "mutate own/s",
        "report own/s",
        "report own",
        "check --scenarios own",
    ];
    for command in each_in_ci(3, cases) {
        let ended = lab.shell(&format!("rebound {command} --set repl-timout=5"));
        let expected = "(nearest: \"repl-timeout\"); with --server";
        assert!(
            ended.stderr.contains(expected),
            "{command}: {}",
            ended.stderr
        );
        assert_eq!(ended.code, 2);
    }
    let ended = lab.shell("rebound bisect own/s --set repl-timout=5");
    let expected = "(nearest: \"repl-timeout\"); bisect runs only the model";
    assert!(ended.stderr.contains(expected), "{}", ended.stderr);
    assert!(!ended.stderr.contains("--server"), "{}", ended.stderr);
    assert_eq!(ended.code, 2);
}
