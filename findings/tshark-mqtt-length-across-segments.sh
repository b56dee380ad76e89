#!/usr/bin/env bash
# The MQTT dissector of Wireshark 4.0.17 (Debian 12) calls a valid packet malformed if a TCP segment ends inside its Remaining Length.
#
# Expected: reassembly, wherever a segment ends. On a busy connection that can be at any byte.
# Seen: it works if the first segment has one or three bytes of a 300-byte message. With two, it reads the payload as
# packets that were never sent, and misses the PINGREQ behind it.
# lunemq-admin trace --pcap starts a segment for each packet (broker/hook/trace/pcap.go), so only captures of the network are affected.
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

cat >capture.py <<'END'
import struct, sys

publish, cut = b"\x30\xaf\2\0\1t" + b"x" * 300, int(sys.argv[1])
out, sequence = struct.pack("<IHHIIII", 0xa1b2c3d4, 2, 4, 0, 0, 65535, 101), 1
for p in b"\x10\x0d\0\4MQTT\4\2\0\0\0\1c", publish[:cut], publish[cut:], b"\xc0\0":
    ip = struct.pack(">BBHIBBH", 0x45, 0, 40 + len(p), 0, 64, 6, 0) + bytes([127, 0, 0, 1]) * 2
    tcp = struct.pack(">HHIIBBHI", 40000, 1883, sequence, 1, 0x50, 0x18, 65535, 0)
    out += struct.pack("<IIII", 0, 0, 40 + len(p), 40 + len(p)) + ip + tcp + p
    sequence += len(p)
sys.stdout.buffer.write(out)
END

for cut in 1 2 3; do
	python3 capture.py $cut >trace.pcap
	echo "$cut: $(usr/bin/tshark -r trace.pcap 2>/dev/null | grep -oE 'Connect Command|Publish [A-Z][a-z]+|Ping Request|Malformed Packet' | uniq | paste -sd,)"
done >output
diff -u - output <<'END'
1: Connect Command,Publish Message,Ping Request
2: Connect Command,Malformed Packet,Publish Complete
3: Connect Command,Publish Message,Ping Request
END
cat output
