# /etc/drbd.d/r0.res on both servers, for DRBD 8.4 as in Debian 12's kernel. Set the disk, the host names and the addresses.
resource r0 {
    device /dev/drbd0;
    disk /dev/sdb;
    meta-disk internal;
    net {
        protocol C;
    }
    # When replication breaks, writes wait until the handler has forbidden the promotion of the peer.
    disk {
        fencing resource-and-stonith;
    }
    handlers {
        fence-peer "/usr/lib/drbd/crm-fence-peer.9.sh";
        after-resync-target "/usr/lib/drbd/crm-unfence-peer.9.sh";
    }
    on server1 {
        address 203.0.113.1:7789;
    }
    on server2 {
        address 203.0.113.2:7789;
    }
}
