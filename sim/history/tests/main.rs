//! Tests the checker of recorded client operations: it finds inserted anomalies, accepts correct results, and reads Jepsen's text
//! format EDN.

mod clean;
mod planted;
mod text;
