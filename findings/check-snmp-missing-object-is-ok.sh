#!/usr/bin/env bash
# check_snmp of Monitoring Plugins 2.3.3 (Debian 12) reports OK for an object that the agent does not have, unless it has a threshold.
#
# Expected: a status other than 0 with each version of SNMP.
# Seen: the error noSuchName of version 1 gives 3 (UNKNOWN). The exception noSuchObject of version 2c gives 0, and 3 only with a threshold.
# So each command in packaging/nagios/lunemq.cfg has a threshold.
#
# The plugin runs /usr/bin/snmpget, so it needs Debian's package snmp.
set -euo pipefail
work=$(mktemp -d)
trap 'chmod -R u+w "$work"; rm -rf "$work"' EXIT
cd "$work"
apt-get download -qq 'monitoring-plugins-standard=2.3.3-*' 2>/dev/null
dpkg -x ./*.deb .

timeout 60 python3 - >output <<'END'
import socket, subprocess

agent = socket.socket(type=socket.SOCK_DGRAM)
agent.bind(("127.0.0.1", 0))
for options in "-P 1", "-P 2c", "-P 2c -c 10":
    check = subprocess.Popen(["usr/lib/nagios/plugins/check_snmp", "-H", "127.0.0.1", "-p", str(agent.getsockname()[1]), "-C", "public",
                              "-o", ".1.3.6.1.3.1.0", *options.split()], stdout=subprocess.PIPE, text=True)
    request, manager = agent.recvfrom(999)
    response = bytearray(request)
    response[13] = 0xa2  # Response-PDU
    if options == "-P 1":
        status = 19 + response[16]
        response[status], response[status + 3] = 2, 1  # noSuchName, for the first variable
    else:
        response[-2] = 0x80  # noSuchObject in place of NULL
    agent.sendto(response, manager)
    text = check.communicate()[0].splitlines()[0].strip()
    print(f"{options}: status {check.returncode}, {text}")
END
diff -u - output <<'END'
-P 1: status 3, External command error: Error in packet
-P 2c: status 0, SNMP OK - No Such Object available on this agent at this OID |
-P 2c -c 10: status 3, No valid data returned (No Such Object available on this agent at this OID)
END
cat output
