// What admins ask about users. Each change reads the records at its level, and supersedes exactly what it has read.
//
// The caller has been admitted. Each function calls back exactly once, on any thread. Thread-safe.
#pragma once

#include <functional>

#include "node/service/auth/authorizer.h"

namespace kv::auth {

template <typename Response>
using Answer = std::function<void(Response, const v1::Failure&)>;

void set_user(Authorizer& authorizer, const Caller& caller, const v1::SetUserRequest& request,
              Instant deadline, const Answer<v1::User>& done);
void remove_user(Authorizer& authorizer, const Caller& caller, const v1::RemoveUserRequest& request,
                 Instant deadline, const Answer<v1::RemoveUserResponse>& done);
void set_login(Authorizer& authorizer, const Caller& caller, const v1::SetLoginRequest& request,
               Instant deadline, const Answer<v1::SetLoginResponse>& done);
void list_users(Authorizer& authorizer, const Caller& caller, const v1::ListUsersRequest& request,
                Instant deadline, const Answer<v1::ListUsersResponse>& done);
v1::WhoAmIResponse who_is(const Authorizer& authorizer, const Caller& caller);

}  // namespace kv::auth
