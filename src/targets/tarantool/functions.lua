-- The client sets `data` to the run's space.
local function read(key)
    local row = data:get(key)
    return row and row[2] or box.NULL
end
local function write(key, value)
    data:replace{key, value}
    return box.NULL
end
local function compare_and_set(key, old, new)
    if read(key) ~= old then return false end
    return write(key, new)
end
local function add(key, by)
    local value = read(key)
    return write(key, (value == nil and 0 or value) + by)
end
local function append(key, element)
    local list = read(key)
    if list == nil then list = {} end
    table.insert(list, element)
    return write(key, list)
end
-- Starts at 0 to skip the marker, whose key is negative.
local function keys()
    local keys = {}
    for _, row in data:pairs(0, 'GE') do table.insert(keys, row[1]) end
    return keys
end
