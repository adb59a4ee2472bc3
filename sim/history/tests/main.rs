//! Tests of the checker: it finds planted anomalies, it accepts clean histories, and it reads EDN.

mod clean;
mod planted;
mod text;
