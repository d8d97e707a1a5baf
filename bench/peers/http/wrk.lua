-- The script that wrk.ts gives to wrk, which runs it with one thread.
local ffi = require("ffi")
ffi.cdef("int usleep(unsigned int)")

local PAUSE_MICROSECONDS = 200000
local calls, text = 0, nil

function setup()
  if not io.read() then os.exit(1) end
end

function init()
  text = wrk.format("POST", "/", nil, "")
end

-- wrk calls this once as a check, then opens all connections, and starts a request's clock after each further call.
-- The pause lets the server accept them all: under load, Node accepts only one in each turn of its event loop.
function request()
  calls = calls + 1
  if calls == 2 then ffi.C.usleep(PAUSE_MICROSECONDS) end
  return text
end

function done(summary, latency)
  local errors = 0
  for _, count in pairs(summary.errors) do errors = errors + count end
  print(string.format('{"requests":%d,"seconds":%f,"p99":%f,"errors":%d}',
    summary.requests, (summary.duration - PAUSE_MICROSECONDS) / 1e6, latency:percentile(99) / 1e3, errors))
end
