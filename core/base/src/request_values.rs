//! Values with a special meaning in requests about ACLs and share groups, on which the broker and Ottla's client agree.

/// In a filter, this number of a type, operation or permission matches all.
pub const ANY: i8 = 1;
/// This pattern type selects all ACLs that cover a resource.
pub const MATCH: i8 = 2;
/// The pattern type that asks for a decision.
pub const WHY: i8 = 100;
/// The beginning of the message for [`WHY`] if the broker allows the operation.
pub const WHY_ALLOWED: &str = "ALLOWED";
/// Ottla's extension for its own tools. If a DescribeShareGroupOffsets request also names this group, each partition has a message
/// such as `locked=3 dead=7`. The response has no entry for this group.
pub const SHARE_COUNTS: &str = "__ottla_counts";
