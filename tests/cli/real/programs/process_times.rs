//! The times at which a program's processes have started, as `ps` reads them.

use super::output;
use crate::support::program::Lab;

/// A watchdog, which asks how old its child is and when it began. It reads the files that `ps`
/// reads, and asks `ps` too if that is installed.
const WATCHDOG: &str = r#"
sleep 10
sleep 5 &
child=$!
began=$(date +%s)
sleep 2.5

read -ra fields < /proc/$child/stat
IFS=. read -r uptime _ < /proc/uptime
started=$((fields[21] / 100))
boot=$(sed -n 's/^btime //p' /proc/stat)
ages=$((uptime - started))
if command -v ps > /dev/null; then ages+=" $(ps -o etimes= -p $child)"; fi
kill $child

echo "ages: $ages, began at $began or $((boot + started))"
for age in $ages; do ((age == 2 || age == 3)) || exit 1; done
(((boot + started - began) ** 2 <= 1))"#;

#[test]
fn a_process_is_as_old_as_the_virtual_time_since_its_start() {
    let lab = Lab::empty();
    lab.write("watchdog.sh", WATCHDOG);
    output(&lab, "run -- bash watchdog.sh", 0);
}
