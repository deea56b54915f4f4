-- /etc/haproxy/haproxy-tls.lua: refuses database logins without TLS, except from the site's exempt networks and for its exempt accounts.
-- MariaDB can require TLS only of all clients or of single accounts, and it does not see a client's address.
-- The filter's arguments are the accounts. The configuration sets `sess.may_skip_tls` for the networks.

local HEADER_BYTES = 4
-- A login has this many bytes before the account's name.
local LOGIN_BYTES = 32
-- The longest name is within this many bytes of a packet's beginning.
local NAME_WITHIN_BYTES = 512
local CLIENT_COMPRESS, CLIENT_PROTOCOL_41, CLIENT_SSL = 0x20, 0x200, 0x800
local COM_CHANGE_USER = 0x11
local ER_SECURE_TRANSPORT_REQUIRED = 3159

local Gate = { id = "TLS for the database" }

function Gate:new()
    -- `unread` is what the current packet still has to come. `continues` is true if the next packet cannot be a command.
    return setmetatable({ accounts = self.accounts, stage = "login", unread = 0, continues = false }, { __index = Gate })
end

function Gate:start_analyze(txn, channel)
    if not channel:is_resp() and not txn:get_var("sess.may_skip_tls") then
        filter.register_data_filter(self, channel)
    end
end

-- Checks the beginning of a packet. Returns the reason and the account if it is refused.
function Gate:objection(payload, is_command)
    local account
    if self.stage == "login" then
        local capabilities = #payload >= 2 and string.unpack("<I2", payload) or 0
        if capabilities & CLIENT_SSL ~= 0 then
            self.stage = "encrypted"
            return
        end
        self.stage = "clear"
        account = capabilities & CLIENT_PROTOCOL_41 ~= 0 and payload:match("^([^\0]*)\0", LOGIN_BYTES + 1) or ""
        -- Compression would hide a later change of the account.
        if self.accounts[account] and capabilities & CLIENT_COMPRESS ~= 0 then
            return "Compressed connections using insecure transport are prohibited for this account", account
        end
    elseif is_command and payload:byte() == COM_CHANGE_USER then
        account = payload:match("^([^\0]*)\0", 2) or ""
    end
    if account and not self.accounts[account] then
        return "Connections using insecure transport are prohibited for this account and address", account
    end
end

-- Answers as the server would, and leaves the time, the address and the account for `quorate watch`.
function Gate:refuse(txn, sequence, reason, account)
    self.stage = "refused"
    local shown = account:sub(1, 64):gsub("[^%w_.-]", "?")
    txn:set_var("proc.tls_refusal", string.format("%d %s %s", core.now().sec, txn.f:src(), shown))
    local answer = string.pack("<BI2", 0xff, ER_SECURE_TRANSPORT_REQUIRED) .. "#08004" .. reason
    txn.res:send(string.pack("<I3B", #answer, (sequence + 1) % 256) .. answer)
end

-- Returns how many bytes may pass. The others are offered again when more have arrived.
function Gate:inspect(txn, data)
    local passed = self.unread
    while passed + HEADER_BYTES <= #data do
        local length, sequence = string.unpack("<I3B", data, passed + 1)
        local wanted = math.min(length, NAME_WITHIN_BYTES)
        local payload = data:sub(passed + HEADER_BYTES + 1, passed + HEADER_BYTES + wanted)
        if #payload < wanted then
            break
        end
        local reason, account = self:objection(payload, sequence == 0 and not self.continues)
        if reason then
            self:refuse(txn, sequence, reason, account)
        end
        if self.stage ~= "clear" then
            return #data
        end
        -- In a long upload, the sequence number wraps to that of a command. An empty packet ends the upload.
        self.continues = sequence == 255 and length > 0
        passed = passed + HEADER_BYTES + length
    end
    self.unread = math.max(passed - #data, 0)
    return math.min(passed, #data)
end

function Gate:tcp_payload(txn, channel)
    if channel:input() == 0 then
        return 0
    end
    if self.stage ~= "refused" then
        -- After an error in a filter, HAProxy would pass the data on.
        local is_done, passed = pcall(self.inspect, self, txn, channel:data())
        if self.stage == "encrypted" then
            filter.unregister_data_filter(self, channel)
        end
        if is_done and self.stage ~= "refused" then
            return passed
        end
        self.stage = "refused"
    end
    channel:remove()
    txn:done()
    return 0
end

core.register_filter("require-tls", Gate, function(gate, accounts)
    gate.accounts = {}
    for _, account in ipairs(accounts) do
        gate.accounts[account] = true
    end
    return gate
end)
