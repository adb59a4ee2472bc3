# Prometheus for three Ottla brokers. List every broker: each one reports its own replicas and the groups that it coordinates.
# Give each cluster a job of its own, with "ottla" in its name. The alerts and the dashboards tell clusters apart by the job.
global:
  scrape_interval: 10s
  evaluation_interval: 10s

rule_files:
  - alerts.yml

scrape_configs:
  # The SQL servers and Connect workers, if you have any. They are no brokers, so the names of their jobs must not contain "ottla".
  - job_name: sql
    static_configs:
      - targets: ["sql:8088"]
  - job_name: connect
    static_configs:
      - targets: ["connect:8083"]
  - job_name: ottla
    static_configs:
      - targets: ["ottla-1:9404", "ottla-2:9404", "ottla-3:9404"]
