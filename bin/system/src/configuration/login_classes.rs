//! The settings that name a Java class for logins. Brokers and clients accept only the classes of Kafka there.

/// Settings whose class gets the credentials with which a client or a broker logs in.
pub const LOGIN_CLASSES: [&str; 4] = [
    "sasl.login.class",
    "sasl.login.callback.handler.class",
    "sasl.client.callback.handler.class",
    "sasl.oauthbearer.jwt.retriever.class",
];

/// Whether a class is in one of Kafka's packages, or is written without a package.
pub fn is_class_of_kafka(class: &str) -> bool {
    class.starts_with("org.apache.kafka.") || !class.contains('.')
}
