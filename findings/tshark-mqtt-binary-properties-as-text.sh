#!/usr/bin/env bash
# The MQTT dissector of Wireshark 4.0.17 (Debian 12) reads Correlation Data as text.
#
# Expected: the bytes. The property is Binary Data (MQTT 5.0 §3.3.2.3.6), often a counter or a UUID.
# Seen: the value ends at the first zero byte, so the requests 1 and 2 of a 32-bit counter look the same, and each gets a warning.
# The files of lunemq-admin trace --pcap have the bytes as they were sent. Wireshark shows them only in its hexadecimal view.
#
# It needs the libraries that tshark depends on.
set -euo pipefail
work=$(mktemp -d)
trap 'chmod -R u+w "$work"; rm -rf "$work"' EXIT
cd "$work"
apt-get download -qq 'tshark=4.0.17-*' 'libwireshark16=4.0.17-*' 2>/dev/null
for deb in *.deb; do dpkg -x "$deb" .; done
LD_LIBRARY_PATH=$(echo "$work"/usr/lib/*-linux-*)
export LD_LIBRARY_PATH

python3 - >trace.pcap <<'END'
import struct, sys

packets = [b"\x10\x0e\0\4MQTT\5\2\0\0\0\0\1c"]
packets += [b"\x30\x0c\0\1t\7\x09\0\4" + data + b"x" for data in (b"req1", b"\0\0\0\1", b"\0\0\0\2")]
out, sequence = struct.pack("<IHHIIII", 0xa1b2c3d4, 2, 4, 0, 0, 65535, 101), 1
for p in packets:
    ip = struct.pack(">BBHIBBH", 0x45, 0, 40 + len(p), 0, 64, 6, 0) + bytes([127, 0, 0, 1]) * 2
    tcp = struct.pack(">HHIIBBHI", 40000, 1883, sequence, 1, 0x50, 0x18, 65535, 0)
    out += struct.pack("<IIII", 0, 0, 40 + len(p), 40 + len(p)) + ip + tcp + p
    sequence += len(p)
sys.stdout.buffer.write(out)
END

usr/bin/tshark -r trace.pcap -Y 'mqtt.msgtype == 3' -T fields -E 'separator=|' -e frame.number -e mqtt.prop_string -e _ws.expert.message 2>/dev/null >output
diff -u - output <<'END'
2|req1|
3||Trailing stray characters
4||Trailing stray characters
END
cat output
