-- /etc/haproxy/haproxy-hold.lua: a new connection waits up to 4 s for a server, instead of failing while the writer moves.
core.register_action("hold", { "tcp-req" }, function(txn, section)
    for _ = 1, 800 do
        if txn.f:nbsrv(section) > 0 then
            return
        end
        core.msleep(5)
    end
end, 1)
