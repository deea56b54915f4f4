-- /etc/haproxy/haproxy-hold.lua: a new connection waits up to 4 s for a server, instead of failing while the writer moves.
-- On a busy host an action can miss the end of its sleep, so it waits for a service, which cannot.
core.register_service("wait", "tcp", function(applet)
    local section = applet:getline():match("%S+")
    for _ = 1, 800 do
        if not section or applet.f:nbsrv(section) > 0 then
            return
        end
        core.msleep(5)
    end
end)

core.register_action("hold", { "tcp-req" }, function(txn, section)
    if txn.f:nbsrv(section) == 0 then
        local socket = core.tcp()
        if socket:connect("abns@" .. section .. "-wait") then
            socket:send(section .. "\n")
            socket:receive("*a")
        end
        socket:close()
    end
end, 1)
