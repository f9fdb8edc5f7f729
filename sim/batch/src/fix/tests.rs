//! Tests of the assessment of paired runs.
