"""capture.py INTERFACE ADDRESS: asks who has the address every 10 ms, and prints the hosts that answer whenever they change."""

import socket
import struct
import sys
import time

ARP = 0x0806
SOL_PACKET, ADD_MEMBERSHIP, PROMISCUOUS = 263, 1, 1


def main(interface: str, address: bytes) -> None:
    link = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(ARP))
    link.bind((interface, ARP))
    membership = struct.pack("iHH8s", socket.if_nametoindex(interface), PROMISCUOUS, 0, b"")
    link.setsockopt(SOL_PACKET, ADD_MEMBERSHIP, membership)
    link.setblocking(False)
    last: set[str] = set()
    for number in range(1 << 32):
        # Each request has a sender of its own and no IP address, so its answers teach no client anything.
        sender = b"\x02\xca" + struct.pack("!I", number)
        header = struct.pack("!HHHBBH", ARP, 1, 0x0800, 6, 4, 1)
        link.send(b"\xff" * 6 + sender + header + sender + bytes(10) + address)
        time.sleep(0.01)
        hosts: set[str] = set()
        while True:
            try:
                frame = link.recv(128)
            except BlockingIOError:
                break
            if frame[:6] == sender and frame[28:32] == address:
                hosts.add(frame[6:12].hex(":"))
        if hosts != last:
            print(f"{time.time():.3f}", *sorted(hosts), flush=True)
        last = hosts


main(sys.argv[1], socket.inet_aton(sys.argv[2]))
