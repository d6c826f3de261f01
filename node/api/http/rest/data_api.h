// The data API over HTTP and JSON. proto/openapi.yaml describes it.
#pragma once

#include <functional>
#include <memory>
#include "node/api/http/http_server.h"
#include "node/runtime/memory/budget.h"
#include "node/service/admission/admission.h"
#include "node/service/watch/watch_stream.h"

namespace kv::rest {

// All outlive the server.
struct Services {
  const Admission& admission;  // with an authorizer
  const Operations& operations;
  const Watching& watching;
  MemoryBudget& memory;
  std::function<HttpAnswer()> readiness;  // See Monitoring::ready().
};

std::unique_ptr<HttpServer> make_server(const Services& services, int lowest_socket);

}  // namespace kv::rest
