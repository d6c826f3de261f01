#!/usr/bin/env bash
# Makes in the current folder what the tests need: certificates, good and bad, and the messages for Python.
set -euo pipefail
PATH=$KV_SOURCE_DIR/scripts:$PATH

for dir in . strange; do
  dunlin-certificates --dir $dir authority
  dunlin-certificates --dir $dir node n1 127.0.0.1 localhost n1.example.test
done
dunlin-certificates --days 7 node renewed 127.0.0.1 localhost
dunlin-certificates user ada
ln -s . live

openssl req -new -key n1.key -subj /CN=node | openssl x509 -req -CA ca.crt -CAkey ca.key -days -1 -out expired.crt
cp n1.key expired.key

# As the authority of a company would make one.
openssl req -x509 -key ada.key -subj /CN=between -CA ca.crt -CAkey ca.key -days 30 -out between.crt
openssl req -x509 -newkey rsa:2048 -nodes -keyout chained.key -subj /CN=node -CA between.crt -CAkey ada.key -days 90 \
  -addext basicConstraints=CA:FALSE -addext subjectAltName=IP:127.0.0.1 -out chained.crt
cat between.crt >>chained.crt

# Two clusters with intermediates below one root, and a third whose CA has the name of the first.
for each in ours:ours theirs:theirs namesake:ours; do
  dir=${each%:*}
  mkdir "$dir"
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout "$dir/ca.key" -subj "/CN=${each#*:}" \
    -CA ca.crt -CAkey ca.key -out "$dir/ca.crt"
  dunlin-certificates --dir "$dir" node n1 127.0.0.1
done
openssl x509 -in ours/ca.crt -x509toreq -key ours/ca.key -copy_extensions copy |
  openssl x509 -req -copy_extensions copy -CA ca.crt -CAkey ca.key -days -1 -out ours/expired.crt

openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-384 -nodes -keyout p384.key -subj /CN=node -CA ca.crt -CAkey ca.key \
  -addext basicConstraints=CA:FALSE -out p384.crt

# An authority whose key is too short for any handshake.
openssl req -x509 -newkey rsa:1024 -nodes -keyout short.key -subj /CN=short -out short.crt
openssl req -x509 -key n1.key -subj /CN=node -CA short.crt -CAkey short.key -addext basicConstraints=CA:FALSE -out of_short.crt

protoc -I "$KV_SOURCE_DIR/proto" --python_out=. kv/v1/kv.proto
