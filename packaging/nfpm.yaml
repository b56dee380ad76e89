# What the packages are made of: packaging/build lays the files out below ./root
# as they are installed, and sets the variables.
name: lunemq
arch: ${ARCH}
platform: linux
version: ${VERSION}
version_schema: none
section: net
priority: optional
maintainer: ${MAINTAINER}
vendor: The LuneMQ authors
homepage: https://github.com/lunemq/lunemq
license: Apache-2.0
changelog: changelog.yaml
description: |-
  MQTT broker with Lua hooks, SNMP and Graphite
  LuneMQ serves MQTT 3.1, 3.1.1 and 5.0 over TCP, TLS and WebSocket. Scripts in
  Lua decide what it lets in; SNMP, Graphite, Prometheus and MQTT topics tell
  what it does. It reads the configuration, password and ACL files of VerneMQ.

contents:
  - src: root/usr
    dst: /usr
    type: tree
  - src: doc
    dst: /usr/share/doc
    type: tree
    packager: deb
  - src: man
    dst: /usr/share/man
    type: tree
    packager: deb
  - src: zsh/
    dst: /usr/share/zsh/vendor-completions/
    packager: deb
  - src: zsh/
    dst: /usr/share/zsh/site-functions/
    packager: rpm
  - src: root/etc/lunemq/*
    dst: /etc/lunemq
    type: config|noreplace
  - src: root/etc/logrotate.d/lunemq
    dst: /etc/logrotate.d/lunemq
    type: config|noreplace
  - dst: /etc/lunemq/lua
    type: dir
  - {dst: /etc/lunemq, type: dir}
  - {dst: /usr/share/doc/lunemq, type: dir, packager: rpm}
  - {dst: /usr/share/doc/lunemq/examples, type: dir, packager: rpm}
  - {dst: /usr/share/doc/lunemq/examples/ansible, type: dir, packager: rpm}
  - {dst: /usr/share/doc/lunemq/docs, type: dir, packager: rpm}
  - {dst: /usr/share/doc/lunemq/docs/concepts, type: dir, packager: rpm}
  - {dst: /usr/share/doc/lunemq/docs/getting-started, type: dir, packager: rpm}
  - {dst: /usr/share/doc/lunemq/docs/guides, type: dir, packager: rpm}
  - {dst: /usr/share/doc/lunemq/docs/reference, type: dir, packager: rpm}
  - dst: /var/log/lunemq
    type: dir
    packager: rpm
    file_info: {mode: 0750}

overrides:
  deb:
    depends: [passwd]
    recommends: [systemd]
    suggests: [logrotate, snmp, snmp-mibs-downloader]
    scripts:
      postinstall: scripts/debian/postinst
      preremove: scripts/debian/prerm
      postremove: scripts/debian/postrm
  rpm:
    depends: [/usr/sbin/useradd, logrotate]
    recommends: [systemd]
    scripts:
      postinstall: scripts/rpm/post
      preremove: scripts/rpm/preun
      postremove: scripts/rpm/postun

rpm:
  group: System Environment/Daemons
  summary: MQTT broker with Lua hooks, SNMP and Graphite
  buildhost: localhost
