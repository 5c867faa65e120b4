#!/usr/bin/env bash
# Makes this Debian machine one of three that run PostgreSQL under Patroni. See docs/reference/stores.md.
# Run it in the folder with store.crt and store.key.
#   sudo bash patroni.sh PASSWORDS OWN_ADDRESS ADDRESS_1 ADDRESS_2 ADDRESS_3
set -euo pipefail
if [ "$#" -ne 5 ]; then
  echo 'give the file of passwords, the IPv4 address of this machine, and those of all three' >&2
  exit 2
fi
{ read -r shop_password && read -r cluster_password; } < <(tr -d '\r' <"$1" && echo) || true
if [[ ! "${shop_password:-}:${cluster_password:-}" =~ ^[[:alnum:]]+:[[:alnum:]]+$ ]]; then
  echo "$1 needs two lines of letters and digits: the application's password, and the cluster's" >&2
  exit 2
fi
if [ ! -r store.crt ] || [ ! -r store.key ]; then
  echo 'run this in the folder with store.crt and store.key, the certificate for all three addresses' >&2
  exit 2
fi
own=$2 one=$3 two=$4 three=$5
binaries=$(printf '%s\n' /usr/lib/postgresql/*/bin | sort -V | tail -n 1)

# Debian has started a server of its own on port 5432. Its data stays.
systemctl disable --now postgresql
systemctl stop 'postgresql@*'

install -m 0644 store.crt /etc/ssl/store.crt
install -m 0600 -o postgres store.key /etc/patroni/store.key

cat >/etc/default/etcd <<END
ETCD_NAME=$own
ETCD_DATA_DIR=/var/lib/etcd/store
ETCD_LISTEN_PEER_URLS=http://$own:2380
ETCD_INITIAL_ADVERTISE_PEER_URLS=http://$own:2380
ETCD_LISTEN_CLIENT_URLS=http://$own:2379
ETCD_ADVERTISE_CLIENT_URLS=http://$own:2379
ETCD_INITIAL_CLUSTER=$one=http://$one:2380,$two=http://$two:2380,$three=http://$three:2380
ETCD_AUTO_COMPACTION_RETENTION=1
END

install -m 0600 -o postgres /dev/stdin /etc/patroni/shop.sql <<END
create role shop login password '$shop_password';
create database shop owner shop;
END

install -m 0600 -o postgres /dev/stdin /etc/patroni/config.yml <<END
scope: store
name: $(hostname)
restapi:
  listen: $own:8008
  connect_address: $own:8008
  authentication: { username: patroni, password: '$cluster_password' }
etcd3:
  hosts: $one:2379,$two:2379,$three:2379
bootstrap:
  dcs:
    # A call gives up after 30 s. With Patroni's defaults, a failover takes longer than that.
    ttl: 20
    loop_wait: 2
    retry_timeout: 5
    # A commit waits until a standby has it, also if none is left.
    synchronous_mode: true
    synchronous_mode_strict: true
    postgresql:
      use_pg_rewind: true
  initdb: [encoding: UTF8, locale: C.UTF-8, data-checksums]
  post_bootstrap: psql --set ON_ERROR_STOP=1 --file /etc/patroni/shop.sql
postgresql:
  listen: $own:5432
  connect_address: $own:5432
  use_unix_socket: true
  bin_dir: $binaries
  data_dir: /var/lib/postgresql/store
  pgpass: /var/lib/postgresql/store.pgpass
  # A new standby would otherwise wait minutes for its copy.
  basebackup: { checkpoint: fast }
  authentication:
    superuser: { username: postgres, password: '$cluster_password' }
    replication: { username: replicator, password: '$cluster_password' }
  parameters:
    unix_socket_directories: /var/run/postgresql
    ssl: 'on'
    ssl_cert_file: /etc/ssl/store.crt
    ssl_key_file: /etc/patroni/store.key
  pg_hba:
    - local all all peer
    - hostssl all all all scram-sha-256
    - hostssl replication replicator all scram-sha-256
END

# A new etcd reports version 3.0 until all three have joined. Patroni would then choose an interface that does not exist.
cat >/etc/patroni/wait-for-etcd <<END
version() { python3 -c 'from urllib.request import urlopen; print(urlopen("http://$own:2379/version").read())' 2>&1; }
until [ -e /var/lib/postgresql/store/PG_VERSION ] || version | grep -q 'cluster":"3\.[1-9]'; do sleep 2; done
END
mkdir -p /etc/systemd/system/patroni.service.d
cat >/etc/systemd/system/patroni.service.d/wait-for-etcd.conf <<END
[Service]
ExecStartPre=/bin/sh /etc/patroni/wait-for-etcd
TimeoutStartSec=infinity
END

systemctl daemon-reload
systemctl enable etcd patroni
systemctl restart --no-block etcd patroni
