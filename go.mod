module github.com/lunemq/lunemq

go 1.27.0

// Devices have certificates with negative serial numbers, which RFC 5280 §4.1.2.2 asks receivers to accept.
godebug x509negativeserial=1

require (
	github.com/HdrHistogram/hdrhistogram-go v1.4.0 // latency percentiles of lunemq-bench
	github.com/KimMachineGun/automemlimit v1.0.2 // finds the memory limit of the cgroup, versions 1 and 2
	github.com/Shopify/toxiproxy/v2 v2.13.0 // tests only: slow links between nodes
	github.com/anishathalye/porcupine v1.3.1 // tests only: checks that histories of shared records are linearizable
	github.com/bradfitz/gomemcache v0.0.0-20260422231931-4d751bb6e37c // memcached for Lua scripts, by the author of memcached
	github.com/bufbuild/protocompile v0.14.1 // compiles .proto files for Lua scripts, without protoc
	github.com/cenkalti/backoff/v7 v7.1.5 // pauses between retries
	github.com/cespare/xxhash/v2 v2.3.0 // a fast hash that is the same on all nodes, for the strategies of share groups and the sums of gossip
	github.com/chromedp/cdproto v0.162.8 // tests only: the protocol of Chromium's developer tools
	github.com/chromedp/chromedp v0.25.0 // tests only: drives Chromium to look at the web page
	github.com/cockroachdb/pebble/v2 v2.1.7 // the store of sessions and messages: synced group commits, range deletion, snapshots, all in Go
	github.com/coreos/go-oidc/v3 v3.22.0 // single sign-on: discovery and ID tokens
	github.com/coreos/go-systemd/v22 v22.8.0 // watchdog interval and socket activation
	github.com/cpuguy83/go-md2man/v2 v2.0.7 // converts the Markdown documentation to manual pages; not linked into the programs
	github.com/eclipse/paho.golang v0.24.0 // tests only: Eclipse's client of MQTT 5.0
	github.com/eclipse/paho.mqtt.golang v1.5.2 // tests only: Eclipse's client of MQTT 3.1.1
	github.com/fsnotify/fsnotify v1.10.1 // tells when script files change, on every system
	github.com/fxamacker/cbor/v2 v2.10.0 // CBOR for scripts, and control messages between nodes
	github.com/getkin/kin-openapi v0.154.0 // tests only: checks the OpenAPI document, and answers against it
	github.com/go-ldap/ldap/v3 v3.4.15 // LDAP authentication
	github.com/go-sql-driver/mysql v1.11.0 // MySQL and MariaDB for Lua scripts, in Go
	github.com/gobwas/ws v1.6.1 // WebSocket: handshake, frame rules and fast unmasking, without a buffer per connection
	github.com/golang-jwt/jwt/v5 v5.5.0 // parses and verifies tokens
	github.com/gomodule/redigo v1.9.3 // Redis for Lua scripts
	github.com/google/btree v1.1.3 // retained messages in the order of topic levels, so that filters skip what cannot match; delayed messages by mountpoint
	github.com/google/renameio/v2 v2.0.2 // atomic replacement of files
	github.com/gosnmp/gosnmp v1.47.0 // codec of SNMP and user-based security model; the agent around it is our own
	github.com/jackc/pgx/v5 v5.14.1 // PostgreSQL and CockroachDB for Lua scripts: statements with values beside them, pools
	github.com/jedib0t/go-pretty/v6 v6.10.0 // draws tables, and knows the width of characters on a terminal
	github.com/pires/go-proxyproto v0.16.0 // parses PROXY headers of both versions and the values behind them
	github.com/prometheus/client_golang v1.25.0 // serves /metrics, with the metrics of Go, the process and etcd
	github.com/prometheus/client_model v0.6.3 // the metric families that client_golang gathers
	github.com/rcrowley/go-metrics v0.0.0-20250401214520-65e299d6c5c9 // the registry of instruments, which exporters read and plugins add to
	github.com/rs/zerolog v1.36.0 // tests only: what toxiproxy logs with
	github.com/russross/blackfriday/v2 v2.1.0 // the Markdown parser of go-md2man
	github.com/santhosh-tekuri/jsonschema/v6 v6.0.3 // JSON Schema for Lua scripts
	github.com/spf13/cobra v1.10.2 // commands, help and shell completion
	github.com/spf13/pflag v1.1.0 // cobra's flags
	github.com/tetratelabs/wazero v1.12.0 // runs plugins in WebAssembly, compiled, in Go
	github.com/twmb/franz-go v1.22.6 // the Kafka sink, in Go
	github.com/twmb/franz-go/pkg/kfake v0.0.0-20260918054303-01f206a7e32c // tests only: stands in for a Kafka server
	github.com/twmb/franz-go/pkg/kmsg v1.15.3 // Kafka's requests, for the checks of doctor
	github.com/vmihailenco/msgpack/v5 v5.4.1 // MessagePack for Lua scripts
	github.com/xdg-go/scram v1.4.1 // SCRAM-SHA-256
	github.com/youmark/pkcs8 v0.0.0-20240726163527-a2c0da244d78 // decrypts private keys in PKCS #8
	github.com/yuin/gopher-lua v1.1.2 // the Lua engine of hook scripts, in Go and not forked
	go.etcd.io/etcd/api/v3 v3.7.5 // etcd's errors and records, as its client returns them
	go.etcd.io/etcd/client/pkg/v3 v3.7.5
	go.etcd.io/etcd/client/v3 v3.7.5 // the cluster's members: transactions, leases, watches
	go.etcd.io/etcd/server/v3 v3.7.5 // the same etcd inside the broker, so that three machines need nothing else
	go.etcd.io/raft/v3 v3.7.0 // copies of a node's store agree on its entries: elections, logs and changes of members, as in etcd
	go.mongodb.org/mongo-driver/v2 v2.11.0 // MongoDB for Lua scripts: its maker's driver
	go.opentelemetry.io/otel v1.48.0 // traces of messages, with the SDK and the OTLP exporters below
	go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracegrpc v1.48.0
	go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracehttp v1.48.0
	go.opentelemetry.io/otel/sdk v1.48.0
	go.opentelemetry.io/otel/trace v1.48.0
	go.uber.org/zap v1.28.0 // what etcd logs with; passed on to our log
	golang.org/x/crypto v0.62.0 // Argon2id; Blowfish, of which bcrypt is made; its own bcrypt in tests
	golang.org/x/oauth2 v0.38.0 // single sign-on: authorization codes with PKCE
	golang.org/x/sys v0.51.0
	golang.org/x/term v0.49.0 // asks for passwords without echo: switching a terminal differs by system
	golang.org/x/time v0.16.0 // token buckets of rate limits
	google.golang.org/grpc v1.86.0 // below etcd's client: how soon it connects again
	google.golang.org/protobuf v1.36.12 // encodes raft's messages, which are generated from its definitions
)

require (
	filippo.io/edwards25519 v1.2.0 // indirect
	github.com/Azure/go-ntlmssp v0.1.1 // indirect
	github.com/DataDog/zstd v1.5.7 // indirect
	github.com/RaduBerinde/axisds v0.1.0 // indirect
	github.com/RaduBerinde/btreemap v0.0.0-20260105202824-d3184786f603 // indirect
	github.com/beorn7/perks v1.0.1 // indirect
	github.com/clipperhouse/uax29/v2 v2.7.1 // indirect
	github.com/cockroachdb/crlib v0.0.0-20260823170307-44ef894cf300 // indirect
	github.com/cockroachdb/errors v1.14.0 // indirect
	github.com/cockroachdb/logtags v0.0.0-20241215232642-bb51bb14a506 // indirect
	github.com/cockroachdb/redact v1.1.8 // indirect
	github.com/cockroachdb/swiss v0.0.0-20260820225851-333444432258 // indirect
	github.com/cockroachdb/tokenbucket v0.0.0-20250429170803-42689b6311bb // indirect
	github.com/coreos/go-semver v0.3.1 // indirect
	github.com/dustin/go-humanize v1.1.0 // indirect
	github.com/getsentry/sentry-go v0.50.1 // indirect
	github.com/go-asn1-ber/asn1-ber v1.5.8 // indirect
	github.com/go-jose/go-jose/v4 v4.1.9 // indirect
	github.com/go-json-experiment/json v1.27.2 // indirect
	github.com/go-logr/logr v1.4.4 // indirect
	github.com/go-logr/stdr v1.2.2 // indirect
	github.com/go-openapi/jsonpointer v1.0.6 // indirect
	github.com/gobwas/httphead v0.1.0 // indirect
	github.com/gogo/protobuf v1.3.2 // indirect
	github.com/golang/protobuf v1.5.4 // indirect
	github.com/golang/snappy v1.0.0 // indirect
	github.com/google/go-cmp v0.7.0 // indirect
	github.com/google/uuid v1.6.0 // indirect
	github.com/gorilla/mux v1.8.1 // indirect
	github.com/gorilla/websocket v1.5.4-0.20250319132907-e064f32e3674 // indirect
	github.com/grpc-ecosystem/go-grpc-middleware/providers/prometheus v1.1.1 // indirect
	github.com/grpc-ecosystem/go-grpc-middleware/v2 v2.3.4 // indirect
	github.com/grpc-ecosystem/grpc-gateway/v2 v2.35.0 // indirect
	github.com/inconshreveable/mousetrap v1.1.0 // indirect
	github.com/jackc/pgpassfile v1.0.0 // indirect
	github.com/jackc/pgservicefile v0.0.0-20240606120523-5a60cdf6a761 // indirect
	github.com/jackc/puddle/v2 v2.2.4 // indirect
	github.com/jonboulle/clockwork v0.5.0 // indirect
	github.com/klauspost/compress v1.21.1 // indirect
	github.com/klauspost/cpuid/v2 v2.4.2 // indirect
	github.com/kr/pretty v0.3.1 // indirect
	github.com/kr/text v0.2.0 // indirect
	github.com/mattn/go-colorable v0.1.17 // indirect
	github.com/mattn/go-isatty v0.0.24 // indirect
	github.com/mattn/go-runewidth v0.0.35 // indirect
	github.com/minio/minlz v1.3.3 // indirect
	github.com/munnerz/goautoneg v0.0.0-20191010083416-a7dc8b61c822 // indirect
	github.com/pandatix/go-abnf v0.6.0 // indirect
	github.com/pbnjay/memory v0.0.0-20210728143218-7b4eea64cf58 // indirect
	github.com/pierrec/lz4/v4 v4.2.1 // indirect
	github.com/pkg/errors v0.9.1 // indirect
	github.com/prometheus/common v0.75.0 // indirect
	github.com/prometheus/procfs v0.23.0 // indirect
	github.com/rivo/uniseg v0.4.7 // indirect
	github.com/rogpeppe/go-internal v1.16.0 // indirect
	github.com/rs/xid v1.6.0 // indirect
	github.com/sirupsen/logrus v1.10.3 // indirect
	github.com/soheilhy/cmux v0.1.5 // indirect
	github.com/tmc/grpc-websocket-proxy v0.0.0-20220101234140-673ab2c3ae75 // indirect
	github.com/vmihailenco/tagparser/v2 v2.0.0 // indirect
	github.com/x448/float16 v0.8.4 // indirect
	github.com/xdg-go/stringprep v1.0.5 // indirect
	github.com/xiang90/probing v0.0.0-20221125231312-a49e3df8f510 // indirect
	github.com/zeebo/xxh3 v1.2.1 // indirect
	go.etcd.io/bbolt v1.5.1 // indirect
	go.etcd.io/etcd/pkg/v3 v3.7.5 // indirect
	go.opentelemetry.io/auto/sdk v1.2.2 // indirect
	go.opentelemetry.io/contrib/instrumentation/google.golang.org/grpc/otelgrpc v0.73.0 // indirect
	go.opentelemetry.io/otel/exporters/otlp/otlptrace v1.48.0 // indirect
	go.opentelemetry.io/otel/log v1.48.0 // indirect
	go.opentelemetry.io/otel/metric v1.48.0 // indirect
	go.opentelemetry.io/proto/otlp v1.12.0 // indirect
	go.uber.org/multierr v1.11.0 // indirect
	go.yaml.in/yaml/v2 v2.4.5 // indirect
	go.yaml.in/yaml/v4 v4.0.0 // indirect
	golang.org/x/exp v0.0.0-20261211212107-2c960c75c82f // indirect
	golang.org/x/net v0.65.0 // indirect
	golang.org/x/sync v0.25.0 // indirect
	golang.org/x/text v0.45.0 // indirect
	google.golang.org/genproto/googleapis/api v0.0.0-20261221170044-6871568f69e5 // indirect
	google.golang.org/genproto/googleapis/rpc v0.0.0-20261221170044-6871568f69e5 // indirect
	gopkg.in/natefinch/lumberjack.v2 v2.2.1 // indirect
	gopkg.in/tomb.v1 v1.0.0-20141024135613-dd632973f1e7 // indirect
	k8s.io/utils v0.0.0-20261209134722-0fdc4ec4e9cd // indirect
	sigs.k8s.io/yaml v1.6.0 // indirect
)
