"""Reads the metrics of brokers."""
import re

from brokers import Broker, Cluster, free_ports
from tiered import page


def expose_metrics(cluster: Cluster) -> Cluster:
    """Gives each broker a free port for its metrics. The cluster must not run yet."""
    for broker, port in zip(cluster.brokers, free_ports(len(cluster.brokers)), strict=True):
        broker.ports["metrics"] = port
        broker.set(f"ottla.metrics.listener=127.0.0.1:{port}")
    return cluster


def samples(broker: Broker, *names: str) -> list[float]:
    """The values of those metrics without labels that the broker has."""
    text = page(broker.ports["metrics"], "/metrics")
    return [float(value) for name in names for value in re.findall(rf"^{name} (\S+)$", text, re.MULTILINE)]


def standby_lag(cluster: Cluster) -> float | None:
    return max((lag for broker in cluster.brokers for lag in samples(broker, "ottla_standby_lag_seconds")), default=None)
