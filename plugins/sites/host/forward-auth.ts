/**
 * Generates the haproxy configuration for forward authentication. No side effects.
 *
 * A Lua action sends each request's headers to the authentication service, through a local listener that balances over
 * its hosts. Only that action marks a request as allowed, so an error, or a haproxy without Lua, lets nothing through.
 */
import type { DesiredSite, DesiredBalancer } from '../schema/desired.ts';
import { certificatePath, checkerOf, digest, files, serverAddress, serverOf } from './labels.ts';

const isAllowed = 'txn.trellis_authenticated';

/** The headers of Authelia, Authentik and oauth2-proxy. A client can never set them. */
const identityPrefixes = [
  'remote-',
  'x-authentik-',
  'x-auth-request-',
  'x-forwarded-access-token',
  'x-forwarded-email',
  'x-forwarded-groups',
  'x-forwarded-preferred-username',
  'x-forwarded-user',
];

export const authScript = String.raw`
local identity_prefixes = { ${identityPrefixes.map((prefix) => `"${prefix}"`).join(', ')} }
local per_hop = ",connection,content-length,expect,keep-alive,te,transfer-encoding,upgrade,"
-- A response must fit into one buffer of haproxy, which an adopted configuration may keep at 16 kB.
local reply_bytes_max = 14000

local function has(list, name)
  return list:find("," .. name .. ",", 1, true) ~= nil
end

-- CGI and WSGI give Remote_User and Remote-User the same name.
local function normalized(name)
  return (name:lower():gsub("[_.]", "-"))
end

local function is_identity(name)
  for _, prefix in ipairs(identity_prefixes) do
    if name:sub(1, #prefix) == prefix then return true end
  end
  return false
end

-- Whether a client has sent a header that describes the request, as only the load balancer may.
local function is_claim(name)
  local usual = normalized(name)
  return usual:find("^x%-original%-") or usual ~= name and (usual:find("^x%-forwarded%-") or usual == "x-real-ip")
end

local function request_for(txn, path, is_reserved)
  local headers, uri, method = txn.http:req_get_headers(), txn.sf:pathq(), txn.sf:method()
  -- The service's rules for a domain may not match it in uppercase or with a trailing dot.
  local sent = headers["host"][0]:lower()
  local authority = sent:match("^[^:]*"):gsub("%.+$", "") .. (sent:match(":%d+$") or "")
  local own = {
    ["host"] = authority,
    ["x-forwarded-host"] = authority,
    ["x-forwarded-method"] = method,
    ["x-forwarded-uri"] = uri,
    ["x-original-method"] = method,
    ["x-original-url"] = headers["x-forwarded-proto"][0] .. "://" .. authority .. uri,
  }
  local lines = { "GET " .. path .. " HTTP/1.0" }
  for name, value in pairs(own) do table.insert(lines, name .. ": " .. value) end
  for name, values in pairs(headers) do
    if is_reserved(name) then txn.http:req_del_header(name) end
    if not (own[name] or is_claim(name) or has(per_hop, name) or is_identity(normalized(name))) then
      for index = 0, #values do table.insert(lines, name .. ": " .. values[index]) end
    end
  end
  return table.concat(lines, "\r\n") .. "\r\n\r\n"
end

local function ask(address, request)
  local socket = core.tcp()
  socket:settimeout(12)
  assert(socket:connect(address))
  assert(socket:send(request))
  local status = tonumber(assert(socket:receive("*l")):match("^HTTP/1%.%d (%d%d%d)"))
  local headers, room = {}, reply_bytes_max
  while true do
    local line = assert(socket:receive("*l"))
    if line == "" then break end
    table.insert(headers, { line:match("^([^:]+):%s*(.*)") })
    room = room - #line
  end
  local body = status >= 300 and socket:receive("*a") or ""
  socket:close()
  return status, headers, #body <= room and body or ""
end

core.register_action("trellis_auth", { "http-req" }, function(txn, address, path, copied)
  local function is_reserved(name)
    return is_identity(normalized(name)) or has(normalized(copied), normalized(name))
  end
  local status, headers, body = ask(address, request_for(txn, path, is_reserved))
  if status >= 200 and status < 300 then
    for _, header in ipairs(headers) do
      if is_reserved(header[1]) then txn.http:req_add_header(header[1], header[2]) end
    end
    return txn:set_var("${isAllowed}", true)
  end
  local reply = txn:reply({ status = status, body = body })
  for _, header in ipairs(headers) do
    if not has(per_hop, header[1]:lower()) then reply:add_header(header[1], header[2]) end
  end
  txn:done(reply)
end, 3)
`;

export function usesAuth(sites: readonly DesiredSite[]): boolean {
  return sites.some(({ auth }) => auth !== undefined);
}

export const authGlobalLines = ifLua(`lua-load-per-thread ${certificatePath(files.authScript)}`);

/** `controlSocket` makes the names of the listeners unique on the host. */
export function authRules({ auth }: DesiredSite, controlSocket: string): readonly string[] {
  if (auth === undefined) return [];
  const deny = `http-request deny deny_status 503 unless { var(${isAllowed}) -m bool }`;
  if (auth.pool === null) return [deny];
  const args = `abns@${listenerOf(auth.pool, controlSocket)} '${auth.path}' ',${auth.headers.join()},'`;
  return [...ifLua(`http-request lua.trellis_auth ${args}`), deny];
}

export function authSections(
  { sites, pools }: Pick<DesiredBalancer, 'sites' | 'pools'>,
  controlSocket: string,
): string[][] {
  const used = new Set(sites.map(({ auth }) => auth?.pool));
  return pools
    .filter(({ key }) => used.has(key))
    .map(({ key, number, candidates }) => [
      `listen ${listenerOf(key, controlSocket)} from trellis`,
      `bind abns@${listenerOf(key, controlSocket)}`,
      'timeout server 10s',
      'retry-on conn-failure empty-response',
      ...candidates.map(
        (one) =>
          `server ${serverOf(one)} ${serverAddress(one, number)} track ${checkerOf(key)}/${serverOf(one)}`,
      ),
    ]);
}

function listenerOf(pool: string, controlSocket: string): string {
  return `trellis-auth-${digest(`${controlSocket} ${pool}`)}`;
}

function ifLua(line: string): readonly string[] {
  return ['.if feature(LUA)', line, '.endif'];
}
