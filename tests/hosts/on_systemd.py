"""The Debian packages under a real systemd. Each scenario continues with the host that the previous one has left."""

import json
import re

from clients import Client, Load
from guest import PACKAGES, check, main, wait_for

client = Client("-b", "127.0.0.1:9092")
CONFIG = "/etc/jackdaw/server.properties"
LISTENERS = {"listeners": "PLAINTEXT://:9092", "advertised.listeners": "PLAINTEXT://127.0.0.1:9092"}


def unit(guest, name):
    return guest.run(f"systemctl show --value --property={name} jackdaw").strip()


def wait_until_active(guest):
    wait_for("the service to be ready", lambda: unit(guest, "ActiveState") == "active")


def configure(guest, **settings):
    settings = {"node.id": 1, "log.dirs": "/var/lib/jackdaw", **LISTENERS, **settings}
    guest.run(f"cat >{CONFIG}", "".join(f"{key}={value}\n" for key, value in settings.items()))


def restart(guest, **settings):
    configure(guest, **settings)
    guest.run("systemctl restart jackdaw")


def install(guest, package):
    guest.run(f"timeout 600 dpkg --force-confold --install {package}.deb")


def installation(guest):
    for package in ["released", "kerberos", "static"]:
        guest.put(PACKAGES / f"{package}.deb")
    install(guest, "released")
    restart(guest)
    client.produce("old", range(1000))


def upgrade(guest):
    # A system call that the unit blocks would otherwise only fail, perhaps unnoticed.
    override = "[Service]\nSystemCallErrorNumber=kill\n"
    guest.run("install -D /dev/stdin /etc/systemd/system/jackdaw.service.d/strict.conf", override)
    before = client.status()["nodes"][0]["version"]
    install(guest, "kerberos")
    wait_until_active(guest)
    check("an upgrade restarts a running node", client.status()["nodes"][0]["version"] != before, before)
    client.check_records("it keeps the records of the release", "old", 1000)
    exposure = float(re.search(r"level for \S+ ([\d.]+)", guest.run("systemd-analyze security jackdaw"))[1])
    check(f"the unit's exposure is {exposure}, at most 3", exposure <= 3)

    before = unit(guest, "MainPID")
    guest.run("install /dev/stdin /usr/sbin/policy-rc.d", "#!/bin/sh\nexit 101\n")
    install(guest, "kerberos")
    guest.run("rm /usr/sbin/policy-rc.d")
    check("an upgrade respects policy-rc.d", unit(guest, "MainPID") == before)

    # The other two voters do not exist, so the restarted node never becomes ready.
    quorum = {
        "log.dirs": "/var/lib/jackdaw/voter",
        "process.roles": "broker,controller",
        "listeners": "PLAINTEXT://:9092,CONTROLLER://127.0.0.1:9093",
        "controller.listener.names": "CONTROLLER",
        "controller.quorum.voters": "1@127.0.0.1:9093,2@127.0.0.1:9094,3@127.0.0.1:9095",
    }
    configure(guest, **quorum)
    install(guest, "kerberos")
    check("an upgrade does not wait for a quorum", unit(guest, "ActiveState") == "activating")
    guest.run("systemctl stop jackdaw")
    configure(guest)
    install(guest, "kerberos")
    check("an upgrade leaves a stopped node stopped", unit(guest, "ActiveState") == "inactive")


def kerberos(guest):
    libdefaults = "default_realm = JACKDAW.TEST\ndns_lookup_kdc = false\ndns_canonicalize_hostname = false\n"
    realms = "JACKDAW.TEST = {\nkdc = 127.0.0.1\n}\n"
    guest.run("cat >/etc/krb5.conf", f'[libdefaults]\n{libdefaults}qualify_shortname = ""\n[realms]\n{realms}')
    guest.run(
        """rm -f /etc/krb5kdc/kdc.conf; kdb5_util create -s -P secret; krb5kdc
        kadmin.local addprinc -randkey kafka/localhost; kadmin.local ktadd -k /etc/jackdaw/keytab kafka/localhost
        chgrp jackdaw /etc/jackdaw/keytab; chmod 640 /etc/jackdaw/keytab; kinit -k -t /etc/jackdaw/keytab kafka/localhost"""
    )
    module = 'Krb5LoginModule required useKeyTab=true keyTab="/etc/jackdaw/keytab" principal="kafka/localhost";'
    settings = {key: f"{value},SASL_PLAINTEXT://localhost:9093" for key, value in LISTENERS.items()}
    restart(guest, **settings, **{"sasl.enabled.mechanisms": "GSSAPI", "sasl.jaas.config": module})
    properties = "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=GSSAPI\nsasl.kerberos.service.name=kafka\n"
    listed = guest.run("jackdaw topic list -b localhost:9093 --command-config /dev/stdin", properties)
    check("Kerberos works in the hardened unit", "old" in listed, listed)


def console(guest):
    command = f"ExecStart=\nExecStart=/usr/bin/jackdaw serve --config {CONFIG} --console 127.0.0.1:8080\n"
    guest.run(
        "cat >/etc/systemd/system/jackdaw.service.d/console.conf; systemctl daemon-reload", f"[Service]\n{command}"
    )
    restart(guest)
    page = guest.run("curl --silent --max-time 300 127.0.0.1:8080/topics/old/messages")
    check("the console works in the hardened unit", "999" in page, page)
    guest.run("rm /etc/systemd/system/jackdaw.service.d/console.conf")


def other_variant(guest):
    install(guest, "static")
    guest.run("dpkg --purge jackdaw-kerberos")
    wait_until_active(guest)
    client.check_records("the static package replaces the other one", "old", 1000)
    check("purging that one leaves the service enabled", unit(guest, "UnitFileState") == "enabled")


def late_address(guest):
    configure(guest, listeners="PLAINTEXT://10.0.2.16:9092")
    guest.run("systemctl restart --no-block jackdaw")
    # By default, systemd would give up after five.
    wait_for("seven restarts", lambda: int(unit(guest, "NRestarts")) >= 7 or unit(guest, "ActiveState") == "failed")
    guest.run("ip address add 10.0.2.16/32 dev lo")
    wait_for("the service to settle", lambda: unit(guest, "ActiveState") in ["active", "failed"])
    check("the service restarts until its address exists", unit(guest, "ActiveState") == "active")


def temporary_directories(guest):
    for directory in ["/tmp/kraft-combined-logs", "/dev/shm/logs"]:
        restart(guest, **{"log.dirs": directory})
        client.produce("temporary", range(100))
        guest.run("systemctl restart jackdaw")
        client.check_records(f"a restart keeps the records in {directory}", "temporary", 100)


def power_cut(guest):
    guest.run(
        """mkfs.ext4 -q /dev/vdb; mkfs.xfs -q /dev/vdc; mkdir /ext4 /xfs
        printf '%s\n' '/dev/vdb /ext4 ext4 defaults' '/dev/vdc /xfs xfs defaults' >>/etc/fstab; mount --all
        install -d -o jackdaw /ext4/logs /xfs/logs"""
    )
    restart(guest, **{"log.dirs": "/ext4/logs,/xfs/logs"})
    guest.run("sync")
    client.run("topic", "create", "orders", "--partitions", "6")
    counts = guest.run("for disk in ext4 xfs; do ls -d /$disk/logs/orders-* | wc -l; done").split()
    check("ext4 and XFS both have partitions", counts == ["3", "3"], counts)
    load = Load(client, "orders", 1000)
    wait_for("records", lambda: len(client.run("consume", "orders", "--exit").split()) > 10_000)
    guest.cut_power()
    guest.boot()
    wait_until_active(guest)
    before = load.count
    wait_for("more records", lambda: load.count > before + 2000)
    load.stop()
    load.check_records("each acknowledged record survives a power cut")
    guest.reboot()
    wait_until_active(guest)
    load.check_records("the service starts after a reboot")
    blocked = guest.attempt("journalctl --unit=jackdaw | grep status=31/SYS").stdout
    check("the unit has blocked no system call", not blocked, blocked)


def nfs(guest):
    guest.run(
        """mkdir /export /nfs; echo '/export 127.0.0.1(rw,fsid=0,no_root_squash,no_subtree_check)' >/etc/exports
        printf '[nfsd]\ngrace-time=10\n' >/etc/nfs.conf; systemctl start nfs-server
        mount -t nfs4 127.0.0.1:/ /nfs; install -d -o jackdaw /nfs/logs"""
    )
    restart(guest, **{"log.dirs": "/nfs/logs"})
    client.produce("shared", range(100))
    second = guest.attempt("timeout 120 jackdaw serve --data-dir /nfs/logs --listen 127.0.0.1:0")
    check("NFS keeps a second broker out", "in use by another broker" in second.stderr, second.stderr)
    guest.run("systemctl kill --signal=KILL jackdaw; systemctl restart jackdaw")
    client.check_records("a broker on NFS recovers after a kill", "shared", 100)


def removal(guest):
    restart(guest)
    guest.run("dpkg --remove jackdaw")
    check("a removal stops the broker", not guest.succeeds("pgrep -x jackdaw"))
    install(guest, "static")
    wait_until_active(guest)
    client.check_records("a reinstallation starts it with its records", "old", 1000)
    guest.run("dpkg --purge jackdaw")
    left = guest.run(f"ls -d /var/lib/jackdaw/old-0 {CONFIG} /etc/systemd/system/*.wants/jackdaw.service || true")
    check("a purge keeps only the data", left.split() == ["/var/lib/jackdaw/old-0"], json.dumps(left))


def masked_unit(guest):
    guest.run("systemctl mask jackdaw")
    install(guest, "static")
    check("an installation does not start a masked unit", unit(guest, "ActiveState") == "inactive")
    guest.run("dpkg --purge jackdaw; systemctl unmask jackdaw")


def used_port(guest):
    guest.run("dpkg --extract static.deb /opt/other")
    guest.run("systemd-run --unit=other --service-type=notify /opt/other/usr/bin/jackdaw serve --data-dir /opt/data")
    install(guest, "static")
    state = [unit(guest, name) for name in ["ActiveState", "NRestarts", "UnitFileState"]]
    check("the service never retries a port that another server has", state == ["failed", "0", "disabled"], state)
    guest.run("systemctl stop other")


main(
    installation,
    [
        upgrade,
        kerberos,
        console,
        other_variant,
        late_address,
        temporary_directories,
        power_cut,
        nfs,
        removal,
        masked_unit,
        used_port,
    ],
    diagnosis="journalctl --unit=jackdaw --lines=60",
    ports=[9092],
)
