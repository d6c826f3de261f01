// The functions of Boost.Asio that are not templates, compiled once for all of its users.
#include <boost/asio/impl/src.hpp>
