-- The merge function of the sequential client's bucket: the sorted union of the letters of two values.
function merge(a, b)
  if a == b then return a end
  local both, present, union = a .. b, {}, ""
  for i = 1, #both do present[string.byte(both, i)] = true end
  for letter = string.byte("a"), string.byte("z") do
    if present[letter] then union = union .. string.char(letter) end
  end
  return union
end
