"""The protobuf messages. A private pool lets a program also load code generated from another version of the .proto files."""

import base64

from google.protobuf import any_pb2, descriptor_pool, message_factory

from ._schema import FILE_DESCRIPTOR

_pool = descriptor_pool.DescriptorPool()
_pool.AddSerializedFile(any_pb2.DESCRIPTOR.serialized_pb)
DESCRIPTOR = _pool.AddSerializedFile(base64.b64decode(FILE_DESCRIPTOR))

# protobuf 4.21 has only the second.
_class_of = getattr(message_factory, "GetMessageClass", None) or message_factory.MessageFactory(_pool).GetPrototype
globals().update({name: _class_of(message) for name, message in DESCRIPTOR.message_types_by_name.items()})
