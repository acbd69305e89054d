<?php

namespace Shop;

/** An object in the session. PHP destroys a session whose classes it cannot load while an exception is pending. */
class Cart
{
}
