# Machines that have only IPv6, and hold the endpoint themselves.
import ./ipv6.nix
// {
  vip = "fd00::10";
  virtualIP = true;
}
