//! The work of a drill's search for fixes.

use crate::support::program::Lab;

#[test]
#[ignore = "large: a search for fixes uses its whole budget"]
fn the_search_for_the_fixes_of_a_large_cluster_ends_at_its_budget() {
    const SHARDS: u32 = 30;
    let mut nodes = String::new();
    for shard in 0..SHARDS {
        let [primary, replica] = [1, 2].map(|role| format!("{role}{shard:039}"));
        let [first, end] = [shard, shard + 1].map(|shard| 16_384 * shard / SHARDS);
        let link = format!("0 0 {} connected", shard + 1);
        let last = end - 1;
        nodes += &format!("{primary} 10.0.1.{shard}:6379@16379 master - {link} {first}-{last}\n");
        nodes += &format!("{replica} 10.0.2.{shard}:6379@16379 slave {primary} {link}\n");
    }
    let lab = Lab::empty();
    lab.write("nodes.conf", &nodes.replacen("master", "myself,master", 1));

    let drills = "quick-restart,split-brain,crash,all-pods-restart,lost-majority";
    let ended = lab.run(&["drill", "nodes.conf", "--seeds", "1", "--drill", drills]);

    let text = ended.stdout;
    assert!(text.contains("Fix: `appendonly yes`"), "{text}");
    assert!(text.contains("The search for fixes has used its"), "{text}");
}
