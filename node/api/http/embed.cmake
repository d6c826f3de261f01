# cmake -DIN=FILE -DOUT=FILE -P embed.cmake: the bytes of IN as the elements of a C++ array.
file(READ "${IN}" bytes HEX)
string(REGEX REPLACE "(..)" "0x\\1," elements "${bytes}")
file(WRITE "${OUT}" "${elements}\n")
