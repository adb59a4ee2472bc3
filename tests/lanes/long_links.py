"""Network namespaces with a delay between them. A thread carries their packets, because many kernels lack netem.

As in networks.py, the caller moves into a namespace of its own, and nothing has a route to the machine. Its links have no delay.
"""
import collections
import fcntl
import os
import select
import struct
import threading
import time

from networks import Networks, _new_namespace

# TUNSETIFF, and IFF_TUN | IFF_NO_PI of <linux/if_tun.h>.
SET_INTERFACE, BARE_PACKETS = 0x400454CA, 0x1001
CALLER = 254
# The last byte of an IPv4 packet's destination.
DESTINATION_AT = 19


class LongLinks(Networks):
    """One namespace for each site 1..count. The sites in `cut` send and get nothing."""

    def __init__(self, count: int, delay_s: float) -> None:
        self.delay_s = delay_s
        self.cut: set[int] = set()
        self.handles: dict[int, int] = {}
        self.devices: dict[int, int] = {}
        for site in [*range(1, count + 1), CALLER]:
            self.handles[site] = _new_namespace()
            self.devices[site] = os.open("/dev/net/tun", os.O_RDWR | os.O_CLOEXEC)
            fcntl.ioctl(self.devices[site], SET_INTERFACE, struct.pack("16sH22x", b"wire", BARE_PACKETS))
            self.ip("link", "set", "lo", "up")
            self.ip("addr", "add", f"{self.address(site)}/24", "dev", "wire")
            self.ip("link", "set", "wire", "up")
        threading.Thread(target=self.carry, daemon=True).start()

    def carry(self) -> None:
        sites = {device: site for site, device in self.devices.items()}
        under_way: collections.deque[tuple[float, int, bytes]] = collections.deque()
        while True:
            wait_s = max(0, under_way[0][0] - time.monotonic()) if under_way else None
            for device in select.select(list(sites), [], [], wait_s)[0]:
                packet = os.read(device, 65_536)
                source, to = sites[device], packet[DESTINATION_AT]
                if packet[0] >> 4 != 4 or to not in self.devices or {source, to} & self.cut:
                    continue
                if CALLER in (source, to):
                    os.write(self.devices[to], packet)
                else:
                    under_way.append((time.monotonic() + self.delay_s, to, packet))
            while under_way and under_way[0][0] <= time.monotonic():
                _, to, packet = under_way.popleft()
                os.write(self.devices[to], packet)
