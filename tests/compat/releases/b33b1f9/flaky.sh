#!/bin/sh
# A flaky test. It assumes that its child finishes within 2 ms, which a delay can prevent.
(sleep 0.001; echo up > ready) &
sleep 0.003
[ -s ready ] || { echo "FAIL: the child is not ready"; wait; exit 1; }
